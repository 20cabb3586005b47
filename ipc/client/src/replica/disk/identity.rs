//! The file `identity`, which says whose directory this is, and which format it has.
//!
//! It is a label (see `label`) whose body has the node id (8 bytes) and the group's name.

use std::io;

use super::files::{damage, Files};
use super::label::{self, Tag, FORMAT};
use crate::replica::fields::{put_u64s, take_u64};

pub const NAME: &str = "identity";
const UNFINISHED: &str = "identity.new";
const TAG: Tag = *b"evri";

/// The replica that uses a directory.
#[derive(Clone, Copy, Debug)]
pub struct Owner<'a> {
    pub group: &'a str,
    pub node: u32,
}

pub fn write(files: &dyn Files, owner: Owner<'_>, salt: u64) -> io::Result<()> {
    let mut body = Vec::new();
    put_u64s(&mut body, [owner.node.into()]);
    body.extend_from_slice(owner.group.as_bytes());
    let file = files.create(UNFINISHED)?;
    file.write(0, &label::encode(TAG, salt, &body))?;
    file.sync()?;
    files.rename(UNFINISHED, NAME)?;
    files.sync()
}

/// Returns the directory's salt, or the reason why `owner` must not use the directory.
pub fn check(files: &dyn Files, owner: Owner<'_>) -> io::Result<u64> {
    let bytes = files.open(NAME)?.read_all()?;
    let invalid = || damage(format!("{NAME} does not match its checksum"));
    let label = label::decode(TAG, &bytes).ok_or_else(invalid)?;
    if label.format != FORMAT {
        return Err(io::Error::other(format!(
            "it has the newer format {}, and this release reads format {FORMAT}: run the release that has written it",
            label.format
        )));
    }
    let mut group = label.body;
    let node = take_u64(&mut group).ok_or_else(invalid)?;
    if group != owner.group.as_bytes() {
        return Err(io::Error::other(format!(
            "it belongs to the group {:?}, and not to {:?}: give each group a directory of its own",
            String::from_utf8_lossy(group),
            owner.group
        )));
    }
    if node != u64::from(owner.node) {
        return Err(io::Error::other(format!(
            "it belongs to node {node}, and this is node {}: give each node a directory of its own",
            owner.node
        )));
    }
    Ok(label.salt)
}
