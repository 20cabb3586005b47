//! Checks what a reload may change in a file without a nodelist.

use evensong_core::health::Remedy;
use evensong_proto::Value;

use crate::config::keys::tree::Section;
use crate::config::problem::{Concern, Problems};
use crate::config::settings::legacy::{applies, ADDRESS_KEY, ID_KEY};
use crate::config::settings::map::Keys;
use crate::config::settings::totem;

/// Rejects a reload that adds or removes the nodelist, or changes the local node of a file without one.
pub fn check(root: &Section, before: &Keys, after: &Keys, problems: &mut Problems) {
    let was_legacy = !before.contains_key("nodelist.local_node_pos")
        && before.get("evensong.single_node").and_then(Value::as_text) != Some("yes");
    if was_legacy != applies(root) {
        problems
            .error(&root.at, "nodelist", "a reload cannot add or remove the nodelist")
            .concern(Concern::Refused)
            .hint(Remedy::RestartDaemon.wording());
    } else if let Some(key) = [ADDRESS_KEY, ID_KEY]
        .iter()
        .find(|key| was_legacy && !problems.rejected() && before.get(**key) != after.get(**key))
    {
        let text = "a reload cannot change the local address or node id";
        problems.error(&totem::place(root), key, text).concern(Concern::Refused).hint(Remedy::RestartDaemon.wording());
    }
}
