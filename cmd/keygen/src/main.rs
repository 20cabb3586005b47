//! `corosync-keygen`: generates the cluster's authentication key. The options, output and exit statuses are those of
//! corosync 3.1.7, except that `--json` is added.
//!
//! The key is written to a temporary file and then renamed, so the key file is never partly written.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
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
    put(key_file, &key)?;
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

/// Writes the key to a file that only its owner can read. The exit status of a failure names the step: 2 for creating
/// the file, 3 for setting its permissions, and 4 for writing it.
fn put(path: &Path, key: &[u8]) -> Result<(), Failure> {
    let failed = |what: &str, status: u8| {
        let text = format!("{what} {}", path.display());
        move |error: io::Error| Failure::new(format!("{text}: {error}")).status(status)
    };
    // The existing key file may be a symlink. Replace its target, not the link.
    let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    if target.exists() && !target.is_file() {
        // A device or a pipe cannot be replaced.
        return fs::write(&target, key).map_err(failed("Could not write", 4));
    }
    let mut temporary = target.clone().into_os_string();
    temporary.push(format!(".{}", std::process::id()));
    let temporary = PathBuf::from(temporary);
    let mut file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&temporary)
        .map_err(failed("Could not create", 2))?;
    let written = file
        .set_permissions(fs::Permissions::from_mode(0o400))
        .map_err(failed("Failed to set the permissions of", 3))
        .and_then(|()| file.write_all(key).and_then(|()| file.sync_all()).map_err(failed("Could not write", 4)))
        .and_then(|()| fs::rename(&temporary, &target).map_err(failed("Could not write", 4)));
    if written.is_err() {
        // The write error is the one to report, so a failed cleanup is ignored.
        let _ignored = fs::remove_file(&temporary);
    }
    written
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_replaces_the_old_one_as_a_whole() {
        let dir = std::env::temp_dir().join(format!("keygen-{}", std::process::id()));
        fs::create_dir_all(&dir).expect("a directory");
        let path = dir.join("authkey");
        for key in [&[1_u8; 300][..], &[2; 128]] {
            put(&path, key).expect("the key is written");
            assert_eq!(fs::read(&path).expect("the file exists"), key);
            assert_eq!(fs::metadata(&path).expect("the file exists").permissions().mode() & 0o777, 0o400);
        }
        assert_eq!(fs::read_dir(&dir).expect("a directory").count(), 1, "a temporary file was left behind");
        assert_eq!(put(&dir.join("no/such/directory"), b"").map_err(|failure| failure.status), Err(2));
        fs::remove_dir_all(&dir).expect("the directory can be removed");
    }

    #[test]
    fn sizes_have_limits() {
        assert_eq!(
            ["127", "128", "4096", "4097", "x"].map(|text| size(text).is_ok()),
            [false, true, true, false, false]
        );
    }
}
