//! Checks a configuration file that a program has written from its user's options, as `evensong sandbox --set` does.
//!
//! The user has never seen that file, so the messages name keys instead of lines. And an unknown key is an error here,
//! although the daemon would ignore it: the user would otherwise test settings that do not apply.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::keys::{parse, validate};
use super::load::verify;
use super::problem::{Problem, Problems, Severity};
use super::text::source::{self, Source};

/// What a program needs to know about a file that has passed.
#[derive(Debug)]
pub struct Accepted {
    /// The daemon's warnings.
    pub warnings: Vec<String>,
    /// The longest time for which a ring waits for a silent or hung member.
    pub stall_limit: Duration,
}

/// Checks the file as `evensongd -t` does. The error has one message for each wrong setting.
pub fn check(path: &Path) -> Result<Accepted, Vec<String>> {
    let mut spelling = Problems::default();
    let text = source::read(path).map_err(|error| vec![error])?;
    validate::check(&parse::parse(&text, &Arc::from(path), &mut spelling), &mut spelling);
    let wrong = messages(&spelling.into_sorted(), Severity::Warning);
    if !wrong.is_empty() {
        return Err(wrong.iter().map(|message| message.replace(", ignored", "")).collect());
    }
    let outcome = verify(Source::File(path.to_owned()), "");
    let errors = messages(&outcome.problems, Severity::Flaw);
    let config = outcome.config.filter(|_| errors.is_empty()).ok_or(errors)?;
    let totem = &config.node.totem;
    let classic_ms: u64 = totem.token.as_millis() + totem.consensus.as_millis();
    let stall_limit =
        Duration::from_millis(totem.failure.map_or(classic_ms, |failure| failure.stall_limit.as_millis()));
    Ok(Accepted { warnings: messages(&outcome.problems, Severity::Warning), stall_limit })
}

fn messages(problems: &[Problem], least: Severity) -> Vec<String> {
    let message = |problem: &Problem| Problem { at: None, ..problem.clone() }.for_log();
    problems.iter().filter(|problem| problem.severity >= least).map(message).collect()
}
