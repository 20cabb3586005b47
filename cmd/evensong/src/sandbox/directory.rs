//! The files of a sandbox: one directory per node, the key, and the control socket.

use std::fs::DirBuilder;
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

pub use evensong_proto::SANDBOX_ENV as VARIABLE;

pub struct Directory(PathBuf);

impl Directory {
    /// The directory in `EVENSONG_SANDBOX`, or else a per-user default, so that other terminals find the same sandbox.
    pub fn shared() -> Directory {
        let named = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()).map(PathBuf::from);
        Directory::at(named.unwrap_or_else(|| temporary(&nix::unistd::geteuid().to_string())))
    }

    /// A directory for a sandbox that runs a single command. The command finds it through `EVENSONG_SANDBOX`.
    pub fn private() -> Directory {
        Directory::at(temporary(&format!("{}-{}", nix::unistd::geteuid(), std::process::id())))
    }

    fn at(path: PathBuf) -> Directory {
        Directory(std::path::absolute(&path).unwrap_or(path))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    pub fn socket(&self) -> PathBuf {
        self.0.join("control")
    }

    /// The `NOTIFY_SOCKET` of a node's daemon. Its path is no longer than that of the control socket, so it fits too.
    pub fn notify_socket(&self, node: u32) -> PathBuf {
        self.0.join(format!("ready{node}"))
    }

    /// A node's run directory, which also has its configuration, state and log.
    pub fn node(&self, node: u32) -> PathBuf {
        self.0.join(node.to_string())
    }

    pub fn connect(&self) -> Result<UnixStream, String> {
        let path = self.0.display();
        if self.0.symlink_metadata().is_ok_and(|found| found.uid() != nix::unistd::geteuid().as_raw()) {
            return Err(format!("{path} belongs to another user: set {VARIABLE} to another directory"));
        }
        UnixStream::connect(self.socket())
            .map_err(|_| format!("No sandbox runs in {path}: start one with `evensong sandbox`"))
    }
}

/// Creates the directory of `--logs` if it is missing, and returns its absolute path.
pub fn create_for_logs(path: &Path) -> Result<PathBuf, String> {
    let created = std::fs::create_dir_all(path).and_then(|()| path.canonicalize());
    created.map_err(|error| format!("Cannot create {}: {error}. Give --logs a writable directory", path.display()))
}

fn temporary(suffix: &str) -> PathBuf {
    std::env::temp_dir().join(format!("evensong-sandbox-{suffix}"))
}

/// A directory that this process has created. It is removed when this value is dropped or the process ends, even by
/// SIGKILL.
pub struct Owned {
    directory: Directory,
    /// A shell that removes the directory when its standard input closes, which happens however this process ends.
    remover: Child,
}

impl Owned {
    pub fn create(directory: Directory) -> Result<Owned, String> {
        let path = directory.0.display();
        DirBuilder::new().mode(0o700).create(&directory.0).map_err(|error| match error.kind() {
            ErrorKind::AlreadyExists if directory.connect().is_ok() => {
                format!("A sandbox already runs in {path}: end it with `evensong sandbox stop`, or set {VARIABLE} to a new directory")
            }
            ErrorKind::AlreadyExists => format!("{path} exists: remove it, or set {VARIABLE} to a new directory"),
            _ => format!("Cannot create {path}: {error}"),
        })?;
        // In the script, `$1` is the directory and `$2` is a marker file in it. If the marker is missing, the directory
        // has been replaced and must stay. A failed removal is retried once, because an exiting daemon may still create
        // a file.
        let script =
            r#"trap '' HUP INT TERM; read -r _; [ ! -e "$2" ] || rm -rf -- "$1" || { sleep 1; rm -rf -- "$1"; }"#;
        let marker = directory.0.join(format!("owner-{}", std::process::id()));
        let mut remover = Command::new("/bin/sh");
        remover.args(["-c", script, "sandbox-cleanup"]).arg(&directory.0).arg(&marker).process_group(0);
        remover.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        match std::fs::write(&marker, "").and_then(|()| remover.spawn()) {
            Ok(remover) => Ok(Owned { directory, remover }),
            Err(error) => {
                let _ = std::fs::remove_dir_all(&directory.0);
                Err(format!("Cannot set up {path} with /bin/sh: {error}"))
            }
        }
    }

    pub fn directory(&self) -> &Directory {
        &self.directory
    }

    /// The process id of the shell that removes the directory.
    pub fn remover_id(&self) -> u32 {
        self.remover.id()
    }
}

impl Drop for Owned {
    fn drop(&mut self) {
        // `wait` closes the shell's standard input first, which triggers the removal.
        let _ = self.remover.wait();
    }
}
