//! `evensong config upgrade`: prints the knet equivalent of a configuration file. It needs no daemon.

use std::io::Write;
use std::path::PathBuf;

use clap::Subcommand;
use evensong_command::{complain, Failure};
use evensong_daemon::upgrade::{default_file, upgrade, NewNode};

#[derive(Subcommand)]
pub enum Command {
    /// Print the knet equivalent of a udp or udpu file, including files of openais and corosync 1 and 2
    Upgrade {
        /// The file to convert, which is not modified [default: the daemon's]
        file: Option<PathBuf>,
        /// Same as FILE
        #[arg(short, value_name = "FILE", conflicts_with = "file")]
        config: Option<PathBuf>,
        /// A node, with one address per ring; repeat it for all nodes of a file that lists none
        #[arg(long, value_name = "[NAME=]ADDRESS[,ADDRESS...]")]
        node: Vec<NewNode>,
    },
}

/// Prints the new file to standard output, and notes to standard error.
pub fn run(Command::Upgrade { file, config, node }: Command) -> Result<u8, Failure> {
    let path = file.or(config).unwrap_or_else(default_file);
    let upgraded = upgrade(&path, &node).map_err(|errors| Failure::new(errors.to_string()))?;
    let mut out = std::io::stdout();
    out.write_all(&upgraded.text)
        .and_then(|()| out.flush())
        .map_err(|error| Failure::new(format!("Cannot write the new file: {error}")))?;
    upgraded.notes.iter().for_each(|note| complain(&note.to_string()));
    Ok(0)
}
