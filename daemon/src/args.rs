//! Command-line parsing: the options of corosync 3.1, plus `--strict` for the configuration test.
//!
//! As in corosync, an unknown option exits with status 1, `-v` prints the version and exits even if other valid options
//! are given, an option may be repeated (the last `-c` wins), and a start ignores operands. Unlike in corosync, `-t`
//! rejects operands, because `-t FILE` would check another file, and `--help` is not an error.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::error::ErrorKind;
use clap::{CommandFactory, Parser};
use clap_complete::Shell;
use evensong_proto::text::printable;
use evensong_proto::COROSYNC_VERSION;

use crate::error::exit;

/// Switches as given.
#[derive(Clone, Debug, Default, PartialEq, Eq, Parser)]
#[command(
    name = "evensongd",
    about = "The evensong daemon: group communication for clusters, a replacement for corosync",
    disable_version_flag = true,
    args_override_self = true,
    after_help = "On a new host without a configuration file, evensongd runs a single node. See \
             evensongd(8)."
)]
pub struct Args {
    /// Run in the foreground
    #[arg(short = 'f', long = "foreground")]
    pub foreground: bool,
    /// Configuration file
    #[arg(short = 'c', long = "config", value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Pid file to write and lock, in place of /run/corosync.pid (a second instance also needs EVENSONG_RUN_DIR)
    #[arg(short = 'l', long = "pid-file", value_name = "FILE")]
    pub pid_file: Option<PathBuf>,
    /// Test the configuration, list every problem, and exit
    #[arg(short = 't', long = "test")]
    pub test: bool,
    /// With -t: treat warnings as errors
    #[arg(long = "strict", requires = "test")]
    pub strict: bool,
    /// Show the version and exit
    #[arg(short = 'v', long = "version")]
    pub version: bool,
    /// Print a shell completion script and exit
    #[arg(long, value_name = "SHELL")]
    pub completions: Option<Shell>,
    /// Ignored with a warning
    #[arg(hide = true)]
    pub operands: Vec<OsString>,
}

/// What the command line asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Run the daemon, or test its configuration.
    Run(Args),
    /// Print this text on standard output and exit successfully.
    Show(String),
    /// Print this text on standard error and exit with this status.
    Refuse(String, u8),
}

/// Parses a command line whose first element is the program name.
pub fn parse<I>(line: I, version: &str) -> Command
where
    I: IntoIterator,
    I::Item: Into<OsString> + Clone,
{
    let line: Vec<OsString> = line.into_iter().map(Into::into).collect();
    match Args::try_parse_from(&line) {
        Ok(args) if args.version => Command::Show(version_text(version)),
        Ok(Args { completions: Some(shell), .. }) => Command::Show(completions(shell, Path::new(&line[0]))),
        Ok(Args { test: true, operands, .. }) if !operands.is_empty() => {
            let operand = printable(operands[0].as_encoded_bytes());
            let text = format!("error: unexpected argument '{operand}'; to check that file, run with -t -c FILE\n");
            Command::Refuse(text, exit::USAGE)
        }
        Ok(args) => Command::Run(args),
        Err(error) if error.kind() == ErrorKind::DisplayHelp => Command::Show(error.to_string()),
        Err(error) => Command::Refuse(error.to_string(), exit::USAGE),
    }
}

/// The completion script for the name under which the daemon was started.
fn completions(shell: Shell, program: &Path) -> String {
    let (name, mut script) = (program.file_name().unwrap_or_default().to_string_lossy(), Vec::new());
    clap_complete::generate(shell, &mut Args::command(), name, &mut script);
    String::from_utf8_lossy(&script).into_owned()
}

/// The output of `-v`. The first line has corosync's format, which tools parse (a version after the word `version`).
/// The second line gives evensong's own version.
fn version_text(version: &str) -> String {
    format!(
        "Corosync Cluster Engine, version '{COROSYNC_VERSION}'\n\
         Provided by evensong {version}, which follows the version above\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn args(line: &[&str]) -> Command {
        parse([&["evensongd"], line].concat(), "9.9")
    }

    #[test]
    fn options_are_parsed_as_in_corosync() {
        let Command::Run(got) = args(&["-f", "-ft", "-c", "a", "-cb"]) else { panic!("must run") };
        assert!(got.foreground && got.test && !got.strict);
        assert_eq!(got.config, Some(PathBuf::from("b")), "the last one wins");
        assert_eq!(args(&[]), Command::Run(Args::default()));
    }

    #[test]
    fn unknown_switches_and_operands_of_the_test_are_refused_with_status_1() {
        for line in [&["-X"][..], &["--nonsense"], &["-t", "operand"], &["-c"], &["--strict"]] {
            let Command::Refuse(text, 1) = args(line) else { panic!("{line:?} must be refused") };
            assert!(text.contains("error:"), "{text}");
        }
    }

    #[test]
    fn version_and_help_go_to_standard_output() {
        let Command::Show(text) = args(&["-f", "-v"]) else { panic!("must show") };
        assert!(text.starts_with("Corosync Cluster Engine, version '3.1.10'\n"));
        assert!(text.contains("evensong 9.9,"));
        let Command::Show(text) = args(&["--help"]) else { panic!("must show") };
        assert!(text.contains("-c") && text.contains("FILE"));
    }
}
