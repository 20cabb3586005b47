//! `--completions SHELL`, which every command accepts in place of its own arguments.

use std::process::ExitCode;

use clap::{Command, Parser};
use clap_complete::Shell;

/// A zsh action that completes cmap keys. It queries the running daemon, because the keys are unknown when the script
/// is generated.
const ZSH_KEYS: &str = "{compadd -- $(corosync-cmapctl -m ${opt_args[-m]:-icmap} 2>/dev/null | sed -n \"s/ (.*//p\")}";

/// Print a shell completion script
#[derive(Parser)]
pub struct Request {
    #[arg(long, value_name = "SHELL")]
    completions: Shell,
}

/// Prints the script for `command`.
pub fn run(request: Request, mut command: Command) -> ExitCode {
    let (name, mut script) = (command.get_name().to_owned(), Vec::new());
    clap_complete::generate(request.completions, &mut command, &name, &mut script);
    let mut script = String::from_utf8_lossy(&script).into_owned();
    match request.completions {
        _ if name != "corosync-cmapctl" => {}
        Shell::Bash => script += include_str!("completions/keys.bash"),
        Shell::Fish => script += include_str!("completions/keys.fish"),
        // "type and value" is the end of the help text of the KEY argument, and `_default` is the action that clap
        // generates for it.
        Shell::Zsh => script = script.replace("type and value:_default", &format!("type and value:{ZSH_KEYS}")),
        _ => {}
    }
    crate::print(&script);
    ExitCode::SUCCESS
}
