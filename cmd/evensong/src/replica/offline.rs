//! `evensong replica backup`, `inspect`, `restore` and `recover`, which work on a replica's files.
//!
//! The module `offline` of the client crate does the work. This file has the arguments, the warnings and the results.

mod listing;
mod terminal;

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Subcommand;
use evensong_client::offline::{self, Backup, Recovery, Restore};
use evensong_client::{Daemon, Stamp};
use evensong_command::{complain, print, print_json, Failure};
use nix::sys::resource::{getrlimit, setrlimit, Resource};

use self::terminal::{with_progress, Question};

/// The exit status of `inspect` for damaged files.
const DAMAGED: u8 = 3;
/// The exit status of `backup` for a valid file that may lack updates.
const UNCONFIRMED: u8 = 3;
const ABSENT_NODES: &str = "Absent nodes must stay off, or have their directories wiped: \
                            out of reach, they could form a majority of their own.";

#[derive(Subcommand)]
pub enum Offline {
    /// Write a replica's state to a new file; exits with 3 if that file may lack updates that have succeeded
    Backup {
        /// The replica's directory
        directory: PathBuf,
        /// The file to create
        file: PathBuf,
        /// Wait this long for the replica to confirm that it is current
        #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = crate::seconds)]
        timeout: Duration,
    },
    /// Show and verify a backup or a replica's directory; exits with 3 if it is damaged
    Inspect {
        /// A backup, a directory, or a subdirectory that was set aside
        path: PathBuf,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Make a replica's directory from a backup; all later updates are lost
    Restore {
        /// The backup
        file: PathBuf,
        /// The directory to create, or an empty one
        directory: PathBuf,
        /// The node that will use the directory [default: that of the local daemon]
        #[arg(long, value_name = "ID", value_parser = clap::value_parser!(u32).range(1..))]
        node: Option<u32>,
        /// Do not ask
        #[arg(long)]
        yes: bool,
    },
    /// Let one stopped replica go on alone, when a majority of the nodes is gone for good
    Recover {
        /// The directory of the survivor with the latest log
        directory: PathBuf,
        /// Do not ask
        #[arg(long)]
        yes: bool,
    },
}

pub fn run(command: Offline) -> Result<u8, Failure> {
    allow_many_files();
    match command {
        Offline::Backup { directory, file, timeout } => return backup(&directory, &file, timeout),
        Offline::Inspect { path, json } => return inspect(&path, json),
        Offline::Restore { file, directory, node, yes } => restore(&file, &directory, node, Question::unless(yes))?,
        Offline::Recover { directory, yes } => recover(&directory, Question::unless(yes))?,
    }
    Ok(0)
}

/// Each segment of the log stays open, and a large state has more of them than the usual soft limit allows.
fn allow_many_files() {
    if let Ok((_, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
        // If the limit stays too low, the operation reports that.
        let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    }
}

fn failure(operation: String) -> impl Fn(io::Error) -> Failure {
    move |error| Failure::new(format!("Cannot {operation}: {error}"))
}

/// A stamp in the words of `evensong replica status`.
fn place(stamp: Stamp) -> String {
    format!("position {} of history {}", stamp.position, stamp.history)
}

fn backup(directory: &Path, file: &Path, timeout: Duration) -> Result<u8, Failure> {
    let backup = with_progress(|progress| offline::backup(&Daemon::from_env(), directory, file, timeout, progress));
    let Backup { summary, doubt, .. } = backup.map_err(failure(format!("back up {directory:?}")))?;
    print(&format!("Backed up the group {:?} up to {} in {file:?}.\n", summary.group, place(summary.applied)));
    let Some(doubt) = doubt else { return Ok(0) };
    let mut warning = format!("The backup is valid, but may lack updates that have succeeded: {doubt}.\n");
    if summary.uncommitted > 0 {
        warning += &format!("Entries left out, because they are not known to be committed: {}\n", summary.uncommitted);
    }
    complain(&format!("{warning}For a complete backup, use a node that `evensong replica status` shows as serving."));
    Ok(UNCONFIRMED)
}

fn inspect(path: &Path, json: bool) -> Result<u8, Failure> {
    let inspection = with_progress(|progress| offline::inspect(path, progress));
    let inspection = listing::describe(inspection.map_err(failure(format!("inspect {path:?}")))?);
    if json {
        print_json(&inspection)?;
    } else {
        print(&listing::text(&inspection));
    }
    Ok(if inspection.damage.is_some() { DAMAGED } else { 0 })
}

fn restore(file: &Path, directory: &Path, node: Option<u32>, question: Question) -> Result<(), Failure> {
    let failure = failure(format!("restore {file:?} to {directory:?}"));
    let node = match node {
        Some(node) => node,
        None => local_node()?,
    };
    let restore = Restore::prepare(file, directory, node).map_err(&failure)?;
    let summary = restore.summary();
    let taken = summary.taken.map(listing::time).unwrap_or_default();
    print(&format!(
        "The backup of {taken} has the group {:?} up to {}.\n\
         The group loses all later updates.\n\
         All its replicas must be stopped, and each other node's directory must be restored too, emptied or renamed.\n\
         {ABSENT_NODES}\n",
        summary.group,
        place(summary.applied)
    ));
    question.ask(&format!("Restore it for node {node}?"))?;
    with_progress(|progress| restore.commit(progress)).map_err(&failure)?;
    print(&format!(
        "Restored {directory:?} for node {node}. The group starts when every node runs a replica.\n\
         If a node is gone for good, now also run `evensong replica recover` on this directory.\n"
    ));
    Ok(())
}

fn local_node() -> Result<u32, Failure> {
    let node = Daemon::from_env().node_id();
    node.map_err(|error| Failure::new(format!("Cannot get the id of this node: {error}\nOr name it with --node ID")))
}

fn recover(directory: &Path, question: Question) -> Result<(), Failure> {
    let failure = failure(format!("recover {directory:?}"));
    let recovery = with_progress(|progress| Recovery::prepare(directory, progress)).map_err(&failure)?;
    let summary = recovery.summary();
    print(&format!(
        "The directory of node {} has the log of the group {:?} up to {}, and keeps all of it.\n\
         The group loses all updates that only other nodes have, even those that have succeeded.\n\
         Recover only one survivor: the one for which `evensong replica inspect` shows the greatest rank.\n\
         {ABSENT_NODES}\n",
        summary.node,
        summary.group,
        place(summary.log_end)
    ));
    question.ask("Let this replica go on alone?")?;
    recovery.commit().map_err(&failure)?;
    print(&format!("Recovered {directory:?}. Start its replica. The others count again once they have caught up.\n"));
    Ok(())
}
