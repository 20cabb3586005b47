//! `corosync-keygen`: generates the cluster's authentication key. The options, output and exit statuses are those of
//! corosync 3.1.7, except that `--json` is added.

mod key_file;

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Parser;
use evensong_command::output::KeyFile;
use evensong_command::{print, print_json, Failure};

/// Shortest and longest key, in bytes.
const SIZES: std::ops::RangeInclusive<usize> = 128..=4096;

/// Generate the authentication key shared by all cluster nodes
#[derive(Parser)]
#[command(name = "corosync-keygen", args_override_self = true)]
struct Arguments {
    /// Output file
    #[arg(short, long, value_name = "FILE", default_value = "/etc/corosync/authkey")]
    key_file: PathBuf,
    /// Source of random bytes
    #[arg(short, long, value_name = "FILE", default_value = "/dev/urandom")]
    random_file: PathBuf,
    /// Ignored; accepted for compatibility
    #[arg(short, long)]
    less_secure: bool,
    /// Key length in bytes
    #[arg(short, long, default_value = "256", value_parser = size)]
    size: usize,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

fn size(text: &str) -> Result<usize, String> {
    let size = text.parse().ok().filter(|size| SIZES.contains(size));
    size.ok_or_else(|| format!("Unsupported key size (supported <{},{}>)", SIZES.start(), SIZES.end()))
}

fn main() -> ExitCode {
    evensong_command::main(run)
}

fn run(arguments: Arguments) -> Result<u8, Failure> {
    let Arguments { key_file, random_file, size, json, .. } = &arguments;
    let progress = |text: String| {
        if !json {
            print(&text)
        }
    };
    progress("Corosync Cluster Engine Authentication key generator.\n".to_owned());
    progress(format!("Gathering {} bits for key from {}.\n", size * 8, random_file.display()));
    let key = gather(random_file, *size)?;
    progress(format!("Writing corosync key to {}.\n", key_file.display()));
    key_file::write(key_file, &key)?;
    if *json {
        print_json(&KeyFile { file: key_file, bytes: *size })?;
    }
    Ok(0)
}

fn gather(source: &Path, size: usize) -> Result<Vec<u8>, Failure> {
    let failed = |what: &str, error: io::Error| Failure::new(format!("{what} {}: {error}", source.display()));
    let mut file = File::open(source).map_err(|error| failed("Failed to open random source", error))?;
    let mut key = vec![0; size];
    file.read_exact(&mut key).map_err(|error| failed("Could not read", error))?;
    Ok(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_limits() {
        assert_eq!(
            ["127", "128", "4096", "4097", "x"].map(|text| size(text).is_ok()),
            [false, true, true, false, false]
        );
    }
}
