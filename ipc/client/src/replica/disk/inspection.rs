//! Verifies a directory or a backup, and describes it. Damage is a result here, and no error.

use std::io::{self, Read};

use super::archive::Archive;
use super::files::{is_damage, Files};
use super::identity::Identity;
use super::progress::{Phase, Progress};
use super::summary::Summary;
use super::survey::Survey;
use super::{aside, opening};

/// What a replica's directory or a backup has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Inspection {
    /// Whether it is a backup, and not a directory.
    pub is_backup: bool,
    /// The name of the group, unless damage hides it.
    pub group: Option<String>,
    /// The node whose replica has written it, unless damage hides that.
    pub node: Option<u32>,
    /// Its state. `None` if it is damaged, or if it is a directory whose replica has not had a state yet.
    pub state: Option<Summary>,
    /// What is damaged. A replica would set such a directory aside, and such a backup cannot be restored.
    pub damage: Option<String>,
    /// The names of the subdirectories with files that the replica has set aside. Each can be inspected too.
    pub copies: Vec<String>,
}

impl Inspection {
    fn with_result(mut self, result: io::Result<Option<Summary>>) -> io::Result<Inspection> {
        match result {
            Ok(state) => self.state = state,
            Err(error) if is_damage(&error) => self.damage = Some(error.to_string()),
            Err(error) => return Err(error),
        }
        Ok(self)
    }
}

pub fn inspect_directory(files: &dyn Files, progress: &Progress) -> io::Result<Inspection> {
    let names = files.list()?;
    let mut inspection = Inspection { copies: aside::among(&names), ..Inspection::default() };
    if !opening::is_used(&names) && inspection.copies.is_empty() {
        let text = "the directory has no files of a replica: name the directory that the program gives its replica";
        return Err(io::Error::new(io::ErrorKind::NotFound, text));
    }
    // The survey reports why the identity cannot be read.
    if let Ok(identity) = Identity::read(files) {
        inspection.node = Some(identity.node);
        inspection.group = Some(identity.group);
    }
    let survey = Survey::take(files, progress);
    inspection.with_result(survey.map(|survey| survey.as_ref().map(Survey::summary)))
}

pub fn inspect_backup(input: impl Read, progress: &Progress) -> io::Result<Inspection> {
    let mut inspection = Inspection { is_backup: true, ..Inspection::default() };
    let archive = match Archive::open(input) {
        Ok(archive) => archive,
        Err(error) => return inspection.with_result(Err(error)),
    };
    inspection.group = Some(archive.description().group.clone());
    inspection.node = Some(archive.description().node);
    progress.begin(Phase::Verifying, archive.description().body_size());
    let description = archive.read_body(progress, |_| Ok(()));
    inspection.with_result(description.map(|description| Some(description.summary())))
}
