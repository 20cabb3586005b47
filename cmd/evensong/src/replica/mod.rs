//! `evensong replica`: watches and operates the groups of replicas.
//!
//! `records` asks the daemon about the groups, and `status`, `check` and `retire` are the subcommands that need it.
//! `offline` has those that work on a replica's files.

mod check;
mod offline;
mod records;
mod retire;
mod status;

use clap::Subcommand;
use evensong_command::Failure;

pub use self::records::parse;

#[derive(Subcommand)]
pub enum Command {
    /// List each group's replicas against the expected ones; exits with 3 if a listed group has a problem
    Status {
        /// List only this group
        group: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Make the replicas compare the digests of their states now; exits with 3 if they differ
    Check {
        /// The group, which needs a replica on this node
        group: String,
        /// Give up after this time
        #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = crate::seconds)]
        timeout: std::time::Duration,
    },
    /// Stop missing a durable group whose replicas have ended; its directories stay
    Retire {
        /// The group
        group: String,
    },
    #[command(flatten)]
    Offline(offline::Offline),
}

pub fn run(command: Command) -> Result<u8, Failure> {
    match command {
        Command::Status { group, json } => status::run(group.as_deref(), json),
        Command::Check { group, timeout } => check::run(&group, timeout),
        Command::Retire { group } => retire::run(&group),
        Command::Offline(command) => offline::run(command),
    }
}
