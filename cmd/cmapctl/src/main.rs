//! `corosync-cmapctl`: shows, sets, deletes and tracks keys of the configuration map and the statistics map. The
//! options, output and exit statuses are those of corosync 3.1.7, except that `--json` is added.

mod follow;

use std::io::{IsTerminal, Write};
use std::process::ExitCode;
use std::time::Duration;

use clap::{Parser, ValueEnum};
use evensong_command::{code_name, complain, print_json, printable, value, Failure, Maps};
use evensong_proto::cmap::Request;
use evensong_proto::{Status, Value};

/// The number of connection retries, one second apart, while the daemon returns `CS_ERR_TRY_AGAIN`.
const TRIES: u32 = 10;

/// The options that select an action. The last one on the command line applies, as in corosync.
const ACTIONS: [&str; 8] = ["get", "set", "delete", "delete_prefix", "load", "clear", "track", "track_prefix"];

const EXAMPLES: &str = "\
Examples:
  corosync-cmapctl totem.                     keys with this prefix
  corosync-cmapctl -g totem.token             one key
  corosync-cmapctl -qg totem.token            only its value
  corosync-cmapctl -s totem.token u32 5000    set a key: i8 to i64, u8 to u64, flt, dbl, str, bin (a file)
  corosync-cmapctl -T runtime.members.        track changes until q is entered
  corosync-cmapctl -m stats stats.srp.        statistics
A file for -p has lines of \"KEY TYPE VALUE\", \"^KEY\" (delete) and \"^^PREFIX\" (delete by prefix).";

/// Show, set or track keys of the configuration map (cmap)
#[derive(Parser)]
#[command(name = "corosync-cmapctl", args_override_self = true, after_help = EXAMPLES)]
struct Arguments {
    /// Keys or key prefixes; with -s: key, type and value
    #[arg(value_name = "KEY", allow_negative_numbers = true)]
    keys: Vec<String>,
    /// Show the bytes of binary values
    #[arg(short)]
    binary: bool,
    /// Print values only
    #[arg(short, long)]
    quiet: bool,
    /// Map to use: configuration (icmap) or statistics (stats)
    #[arg(short, long, value_enum, default_value = "icmap")]
    map: Which,
    /// Show these keys
    #[arg(short, long, overrides_with_all = ACTIONS)]
    get: bool,
    /// Set a key
    #[arg(short, long, overrides_with_all = ACTIONS)]
    set: bool,
    /// Delete these keys
    #[arg(short, long, overrides_with_all = ACTIONS)]
    delete: bool,
    /// Delete all keys with these prefixes
    #[arg(short = 'D', long, overrides_with_all = ACTIONS)]
    delete_prefix: bool,
    /// Set and delete the keys listed in a file
    #[arg(short = 'p', long, value_name = "FILE", overrides_with_all = ACTIONS)]
    load: Option<String>,
    /// Clear statistics
    #[arg(short = 'C', long, value_enum, overrides_with_all = ACTIONS)]
    clear: Option<Part>,
    /// Track changes to these keys
    #[arg(short, long, overrides_with_all = ACTIONS)]
    track: bool,
    /// Track changes to all keys with these prefixes
    #[arg(short = 'T', long, overrides_with_all = ACTIONS)]
    track_prefix: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Which {
    #[value(alias = "default")]
    Icmap,
    Stats,
}

#[derive(Clone, Copy, ValueEnum)]
enum Part {
    Knet,
    Ipc,
    Totem,
    Schedmiss,
    All,
}

/// How keys are printed.
#[derive(Clone, Copy)]
struct Style {
    binary: bool,
    quiet: bool,
    json: bool,
    /// Whether strings are printed without escaping, as scripts need. It is set if `-g` or `-q` is given and the output
    /// is not a terminal.
    exact: bool,
}

fn main() -> ExitCode {
    evensong_command::main(run)
}

fn run(arguments: Arguments) -> Result<u8, Failure> {
    let exact = (arguments.get || arguments.quiet) && !std::io::stdout().is_terminal();
    let style = Style { binary: arguments.binary, quiet: arguments.quiet, json: arguments.json, exact };
    let keys = &arguments.keys;
    let tracks = arguments.track || arguments.track_prefix;
    let Arguments { get, set, delete, delete_prefix, .. } = arguments;
    if keys.is_empty() && (get || set || delete || delete_prefix || tracks) {
        return Err(Failure::new("Expected key after options"));
    }
    if set && keys.len() < 3 {
        return Err(Failure::new("At least 3 parameters are expected for set"));
    }
    let stats = arguments.map == Which::Stats || arguments.clear.is_some();
    let maps = connect(stats)?;
    if let Some(part) = arguments.clear {
        let name = part.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default();
        return set_key(&maps, &format!("stats.clear.{name}"), Value::U32(1));
    }
    if let Some(file) = &arguments.load {
        return load(&maps, file);
    }
    if set {
        return set_key(&maps, &keys[0], value::parse(&keys[1], &keys[2])?);
    }
    if delete {
        for key in keys {
            remove(&maps, key).map_err(|error| cannot_delete(key, error))?;
        }
    } else if delete_prefix {
        keys.iter().try_for_each(|prefix| remove_all(&maps, prefix))?;
    } else if tracks {
        follow::follow(&maps, keys, arguments.track_prefix, style)?;
    } else if get {
        return show_each(&maps, keys, style);
    } else {
        return show_all(&maps, keys, style);
    }
    Ok(0)
}

fn connect(stats: bool) -> Result<Maps, Failure> {
    let mut tries = 0;
    loop {
        let maps = if stats { Maps::statistics() } else { Maps::config() };
        match maps {
            Err(Status::TryAgain) if tries < TRIES => std::thread::sleep(Duration::from_secs(1)),
            Err(error) => {
                let words = format!("Failed to initialize the cmap API. Error {}", code_name(error));
                return Err(Failure::connect(&words, error));
            }
            Ok(maps) => return Ok(maps),
        }
        tries += 1;
    }
}

fn set_key(maps: &Maps, key: &str, value: Value) -> Result<u8, Failure> {
    match maps.set(key, value) {
        Ok(()) => Ok(0),
        Err(error) => Err(Failure::new(format!("Failed to set key {key}. Error {}", code_name(error)))),
    }
}

fn remove(maps: &Maps, key: &str) -> Result<(), Status> {
    maps.session().ask(Request::Delete { key: key.to_owned() }).map(|_| ())
}

fn cannot_delete(key: &str, error: Status) -> Failure {
    Failure::new(format!("Can't delete key {key}. Error {}", code_name(error)))
}

fn all(maps: &Maps, prefix: &str) -> Result<Vec<(String, Value)>, Failure> {
    let failed = |error| Failure::new(format!("Failed to initialize iteration. Error {}", code_name(error)));
    maps.all(prefix).map_err(failed)
}

/// Deletes all keys with a prefix. A key that cannot be deleted is reported, but is not a failure.
fn remove_all(maps: &Maps, prefix: &str) -> Result<(), Failure> {
    for (key, _) in all(maps, prefix)? {
        if let Err(error) = remove(maps, &key) {
            complain(&cannot_delete(&key, error).text);
        }
    }
    Ok(())
}

/// Executes the lines of a `-p` file. Stops at the first key that cannot be set. A key that cannot be deleted is
/// reported, but is not a failure.
fn load(maps: &Maps, file: &str) -> Result<u8, Failure> {
    let text =
        std::fs::read_to_string(file).map_err(|error| Failure::new(format!("Couldn't open file {file}: {error}")))?;
    for line in text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (key, rest) = line.split_once([' ', '\t']).unwrap_or((line, ""));
        if let Some(prefix) = key.strip_prefix("^^") {
            remove_all(maps, prefix)?;
        } else if let Some(key) = key.strip_prefix('^') {
            if let Err(error) = remove(maps, key) {
                complain(&cannot_delete(key, error).text);
            }
        } else {
            let Some((kind, word)) = rest.trim_start().split_once([' ', '\t']) else {
                return Err(Failure::new(format!("Both type and value for key {key} are required")));
            };
            set_key(maps, key, value::parse(kind, word.trim_start())?)?;
        }
    }
    Ok(0)
}

/// Prints the named keys (`-g`). Fails at the first key that cannot be read, after printing the keys before it.
fn show_each(maps: &Maps, keys: &[String], style: Style) -> Result<u8, Failure> {
    let mut found = Vec::new();
    let mut missing = None;
    for key in keys {
        match maps.session().ask(Request::Get { key: key.clone() }) {
            Ok(answer) => found.extend(follow::value_of(answer).map(|value| (key.clone(), value))),
            Err(error) => {
                missing = Some(Failure::new(format!("Can't get key {key}. Error {}", code_name(error))));
                break;
            }
        }
    }
    show(&found, style)?;
    missing.map_or(Ok(0), Err)
}

/// Prints the keys with these prefixes, or all keys. The exit status is 1 if there are none.
fn show_all(maps: &Maps, prefixes: &[String], style: Style) -> Result<u8, Failure> {
    let mut found = Vec::new();
    for prefix in prefixes {
        found.extend(all(maps, prefix)?);
    }
    if prefixes.is_empty() {
        found = all(maps, "")?;
    }
    show(&found, style)?;
    Ok(u8::from(found.is_empty()))
}

fn show(found: &[(String, Value)], style: Style) -> Result<(), Failure> {
    if style.json {
        return print_json(&found.iter().map(|(key, value)| value::json(key, value)).collect::<Vec<_>>());
    }
    let mut text = Vec::new();
    found.iter().for_each(|(key, value)| line(key, value, style, &mut text));
    put(&text);
    Ok(())
}

/// Appends the output line for one key.
fn line(key: &str, value: &Value, style: Style, text: &mut Vec<u8>) {
    let is_binary = matches!(value, Value::Binary(_));
    if !style.quiet {
        text.extend(format!("{key} ({})", value::type_name(value)).into_bytes());
    }
    if !is_binary || style.binary {
        if !style.quiet {
            text.extend(b" = ");
        }
        let shown = value::shown(value);
        text.extend(if style.exact { shown } else { printable(shown).into_bytes() });
    }
    text.push(b'\n');
}

/// Writes to standard output. Errors are ignored, because the reader may have closed the pipe.
fn put(text: &[u8]) {
    let mut out = std::io::stdout();
    let _ignored = out.write_all(text).and_then(|()| out.flush());
}
