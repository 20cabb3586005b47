//! `corosync-keygen`: makes a key for the transport. Options, text and exit statuses are those of
//! corosync 3.1.7; `--json` is new. The key is complete or not there: it is written beside the file and
//! put in its place.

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
    let tell = |text: String| {
        if !json {
            print(&text)
        }
    };
    tell("Corosync Cluster Engine Authentication key generator.\n".to_owned());
    tell(format!("Gathering {} bits for key from {}.\n", size * 8, random_file.display()));
    let key = gather(random_file, *size)?;
    tell(format!("Writing corosync key to {}.\n", key_file.display()));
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

/// Writes the key where its owner alone can read it.
fn put(path: &Path, key: &[u8]) -> Result<(), Failure> {
    let failed = |what: &str, status: u8| {
        let text = format!("{what} {}", path.display());
        move |error: io::Error| Failure::new(format!("{text}: {error}")).status(status)
    };
    // The old key may be a link to where keys are kept.
    let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    if target.exists() && !target.is_file() {
        // A device or a pipe cannot be replaced.
        return fs::write(&target, key).map_err(failed("Could not write", 4));
    }
    let mut beside = target.clone().into_os_string();
    beside.push(format!(".{}", std::process::id()));
    let beside = PathBuf::from(beside);
    let mut file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&beside)
        .map_err(failed("Could not create", 2))?;
    let written = file
        .set_permissions(fs::Permissions::from_mode(0o400))
        .map_err(failed("Failed to set the permissions of", 3))
        .and_then(|()| file.write_all(key).and_then(|()| file.sync_all()).map_err(failed("Could not write", 4)))
        .and_then(|()| fs::rename(&beside, &target).map_err(failed("Could not write", 4)));
    if written.is_err() {
        // It may never have been there.
        let _gone = fs::remove_file(&beside);
    }
    written
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_replaces_the_old_one_as_a_whole() {
        let folder = std::env::temp_dir().join(format!("keygen-{}", std::process::id()));
        fs::create_dir_all(&folder).expect("a folder");
        let path = folder.join("authkey");
        for key in [&[1_u8; 300][..], &[2; 128]] {
            put(&path, key).expect("room for a key");
            assert_eq!(fs::read(&path).expect("it is there"), key);
            assert_eq!(fs::metadata(&path).expect("it is there").permissions().mode() & 0o777, 0o400);
        }
        assert_eq!(fs::read_dir(&folder).expect("a folder").count(), 1, "nothing is left beside it");
        assert_eq!(put(&folder.join("no/such/folder"), b"").map_err(|failure| failure.status), Err(2));
        fs::remove_dir_all(&folder).expect("it is ours");
    }

    #[test]
    fn sizes_have_limits() {
        assert_eq!(
            ["127", "128", "4096", "4097", "x"].map(|text| size(text).is_ok()),
            [false, true, true, false, false]
        );
    }
}
