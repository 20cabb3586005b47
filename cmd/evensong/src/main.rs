//! The `evensong` command. Its main subcommands show the state of the cluster, once (`status`) or live (`top`), with
//! any problems and their remedies at the top. `report` adds the configuration, history and statistics, for deeper
//! troubleshooting.
//!
//! The module `source` queries the daemon through the ordinary client interfaces and builds a `Snapshot`, which
//! includes the problems that the daemon has diagnosed. `table` lays a snapshot out. The modules `report`, `support`
//! and `top` print it for the subcommands `status`, `report` and `top` respectively. `history`, `metrics`, `config`,
//! `replica` and `sandbox` each have a module of the same name.

mod config;
#[cfg(test)]
mod examples;
mod history;
mod metrics;
mod replica;
mod report;
mod sandbox;
mod source;
mod support;
mod table;
mod top;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Parser, Subcommand};
use evensong_command::output::status::{Severity, Snapshot};
use evensong_command::{output, print, print_json, Failure};

use source::Source;

/// The minimum period over which `status` and `report` measure message rates.
const SAMPLE: Duration = Duration::from_millis(500);
/// The exit status without quorum, the same as in `corosync-quorumtool`.
const NOT_QUORATE: u8 = 2;
/// The exit status for any other problem.
const DEGRADED: u8 = 3;

/// Show the cluster status as seen from this node
#[derive(Parser)]
#[command(name = "evensong", version = evensong_daemon::version!(), arg_required_else_help = true)]
struct Arguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Print the cluster status; exits with 0 if healthy, 2 if not quorate, 3 if degraded or stalled
    Status {
        /// Print JSON, with all groups and clients
        #[arg(long)]
        json: bool,
    },
    /// Print a diagnostic report: status, active configuration, differences from the file, history, statistics
    Report {
        /// Compare with this configuration file instead of the daemon's
        #[arg(short, value_name = "FILE")]
        config: Option<PathBuf>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print what happened: stalls, link failures, reloads, and changes of membership and quorum
    History(history::Options),
    /// Print Prometheus metrics, or serve them over HTTP
    Metrics(metrics::Options),
    /// Work with configuration files
    #[command(subcommand)]
    Config(config::Command),
    /// Watch and operate groups of replicas
    #[command(subcommand)]
    Replica(replica::Command),
    /// Run a throwaway cluster on this host, without root
    Sandbox(sandbox::Options),
    /// Print the JSON Schema for the --json output of evensong and the corosync-* commands
    Schema,
    /// Show the cluster status live
    Top {
        /// Refresh interval
        #[arg(short, long, value_name = "SECONDS", default_value = "1", value_parser = seconds)]
        interval: Duration,
    },
}

fn seconds(text: &str) -> Result<Duration, String> {
    let seconds = text.parse().ok().filter(|seconds| (0.1..=3600.0).contains(seconds));
    seconds.map(Duration::from_secs_f64).ok_or_else(|| "expected 0.1 to 3600 seconds".to_owned())
}

fn main() -> ExitCode {
    evensong_command::main(run)
}

fn run(arguments: Arguments) -> Result<u8, Failure> {
    match arguments.what {
        What::Status { json } => status(json),
        What::Report { config, json } => support::run(config.as_deref(), json),
        What::History(options) => history::run(options),
        What::Metrics(options) => metrics::run(&options).map(|()| 0),
        What::Config(command) => config::run(command),
        What::Replica(command) => replica::run(command),
        What::Sandbox(options) => sandbox::run(options),
        What::Schema => print_json(&output::schema()).map(|()| 0),
        What::Top { interval } => top::run(interval).map(|()| 0),
    }
}

fn status(json: bool) -> Result<u8, Failure> {
    let snapshot = Source::query(|source| source.sample(SAMPLE))?;
    if json {
        print_json(&snapshot)?;
    } else {
        print(&report::text(&snapshot, report::Colours::of_output()));
    }
    Ok(exit_status(&snapshot))
}

fn exit_status(snapshot: &Snapshot) -> u8 {
    match snapshot.severity() {
        _ if !snapshot.quorum.quorate => NOT_QUORATE,
        Some(Severity::Warning | Severity::Critical) => DEGRADED,
        None => 0,
    }
}
