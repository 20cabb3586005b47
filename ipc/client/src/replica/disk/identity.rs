//! The file `identity`, which says whose directory this is, and which format it has.
//!
//! It is a label (see `label`) whose body has the node id (8 bytes) and the group's name.

use std::io;

use super::files::{damage, Files};
use super::label::{self, Tag};
use crate::replica::fields::{put_u64s, take_u64};

pub const NAME: &str = "identity";
pub const UNFINISHED: &str = "identity.new";
const TAG: Tag = *b"evri";
/// The format that this release writes. Format 1, of release 0.7.0, is a subset of it, so a start migrates a directory by
/// replacing only this file.
const FORMAT: u32 = 2;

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
    file.write(0, &label::encode(TAG, FORMAT, salt, &body))?;
    file.sync()?;
    files.rename(UNFINISHED, NAME)?;
    files.sync()
}

/// What the file says.
pub struct Identity {
    pub group: String,
    pub node: u32,
    pub salt: u64,
    format: u32,
}

impl Identity {
    pub fn read(files: &dyn Files) -> io::Result<Identity> {
        let bytes = files.open(NAME)?.read_all()?;
        let invalid = || damage(format!("{NAME} does not match its checksum"));
        let label = label::decode(TAG, &bytes).ok_or_else(invalid)?;
        if label.format > FORMAT {
            return Err(io::Error::other(format!(
                "it has the newer format {}, and this release reads format {FORMAT}: run the release that has written it",
                label.format
            )));
        }
        let mut group = label.body;
        let node = take_u64(&mut group).ok_or_else(invalid)?;
        let node = u32::try_from(node).map_err(|_| invalid())?;
        let group = String::from_utf8_lossy(group).into_owned();
        Ok(Identity { group, node, salt: label.salt, format: label.format })
    }

    /// Reads it from a directory with these names, which has other files of a replica.
    pub fn read_among(files: &dyn Files, names: &[String]) -> io::Result<Identity> {
        if !names.iter().any(|name| name == NAME) {
            return Err(damage(format!("{NAME} is missing")));
        }
        Identity::read(files)
    }

    pub fn owner(&self) -> Owner<'_> {
        Owner { group: &self.group, node: self.node }
    }

    pub fn needs_migration(&self) -> bool {
        self.format < FORMAT
    }

    /// Returns the reason why `owner` must not use the directory, if there is one.
    pub fn check(&self, owner: Owner<'_>) -> io::Result<()> {
        let Identity { group, node, .. } = self;
        if group != owner.group {
            return Err(io::Error::other(format!(
                "it belongs to the group {group:?}, and not to {:?}: to use its data, join under that name; another \
                 group needs a directory of its own",
                owner.group
            )));
        }
        if *node != owner.node {
            return Err(io::Error::other(format!(
                "it belongs to node {node}, and this is node {}. If this host has had that id, as before a change of \
                 its address, keep the directory: set `nodeid: {node}` in this node's section of the nodelist in \
                 corosync.conf on all nodes, and restart the daemons. If the directory comes from another host, take \
                 it back there",
                owner.node
            )));
        }
        Ok(())
    }
}
