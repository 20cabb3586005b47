//! A virtual machine in QEMU, with its own kernel and watchdog device. The test controls it through a shell on its
//! serial console.
//!
//! The guest's clock counts instructions (`-icount`). Load on the host can therefore slow the guest down, but cannot
//! make it miss a deadline.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use c_tests::{stage, Program, Running};

/// The time limit for the whole test. Booting takes a few seconds of CPU time.
const TIMEOUT: Duration = Duration::from_secs(600);
/// The guest's init script. It runs each line from the console as a command, and then prints a line that starts with
/// `done`. The number in that line is the status of the preceding `echo`, not of the command, and is ignored.
const INIT: &str = "#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t devtmpfs dev /dev
mkdir /dev/shm /run /tmp; ip link set lo up
insmod /watchdog.ko; insmod /i6300esb.ko
exec <>/dev/ttyS0 >&0 2>&0; stty -echo -onlcr
echo; echo started
while read -r line; do eval \"$line\"; echo; echo \"done $?\"; done
";

/// A running virtual machine. Dropping it kills QEMU.
pub struct Machine(Running);

impl Machine {
    /// Boots a machine from the packages in `directory` (see `tools/machine.sh`), with evensongd and these files in
    /// `/`.
    pub fn start(directory: &Path, files: &[(&str, &str)]) -> Machine {
        let disk = tempfile::NamedTempFile::new().expect("a temporary file");
        fs::write(disk.path(), initramfs(directory, files)).expect("space for the initramfs");
        let installed = directory.join("usr/bin/qemu-system-x86_64");
        let emulator = if installed.exists() { installed } else { "qemu-system-x86_64".into() };
        let mut line = Program::new(emulator).timeout(TIMEOUT);
        line = line.env("LD_LIBRARY_PATH", directory.join("usr/lib/x86_64-linux-gnu"));
        for data in ["usr/share/qemu", "usr/share/seabios"] {
            line = line.arg("-L").arg(directory.join(data));
        }
        line = line.args(["-machine", "pc", "-cpu", "max", "-m", "256", "-icount", "shift=2,sleep=off"]);
        line = line.args(["-nodefaults", "-nographic", "-serial", "stdio", "-device", "i6300esb"]);
        line = line.arg("-kernel").arg(directory.join("vmlinux")).arg("-initrd").arg(disk.path());
        let mut machine = Machine(line.args(["-append", "console=ttyS0 quiet panic=-1"]).spawn());
        // QEMU has read the initramfs once the guest has booted, so the temporary file can be removed afterwards.
        machine.started();
        machine
    }

    /// Waits until the machine has booted or rebooted.
    pub fn started(&mut self) {
        self.0.expect_line("started");
    }

    /// Runs a shell command and returns its output.
    pub fn run(&mut self, line: &str) -> String {
        self.0.say(line);
        let mut printed = String::new();
        loop {
            let Some(next) = self.0.line() else { panic!("{line}: the command did not finish:\n{printed}") };
            assert_ne!(next, "started", "{line}: the machine has restarted:\n{printed}");
            if next.starts_with("done ") {
                return printed.trim_end().to_owned();
            }
            printed += &next;
            printed.push('\n');
        }
    }

    /// Starts a shell command during which the machine is expected to reset, and does not wait for it.
    pub fn run_last(&mut self, line: &str) {
        self.0.say(line);
    }
}

/// Builds the initramfs: busybox, the watchdog modules, the daemon with its libraries, and `files`.
fn initramfs(directory: &Path, files: &[(&str, &str)]) -> Vec<u8> {
    let mut disk = Archive(Vec::new());
    for name in ["bin", "dev", "proc", "sys", "etc"] {
        disk.entry(name, 0o040_755, &[]);
    }
    disk.entry("init", 0o100_755, INIT.as_bytes());
    disk.file("bin/busybox", &directory.join("bin/busybox"));
    for name in ["watchdog", "i6300esb"] {
        let found = find(&directory.join("lib/modules"), &format!("{name}.ko"));
        disk.file(&format!("{name}.ko"), &found.unwrap_or_else(|| panic!("no module {name}")));
    }
    disk.file("evensongd", &stage::daemon());
    let libraries = Program::new("ldd").arg(stage::daemon()).run().expect_success().stdout.clone();
    let mut directories = Vec::new();
    for library in libraries.split_whitespace().filter(|word| word.starts_with('/')) {
        let inside = library.trim_start_matches('/');
        for (at, _) in inside.match_indices('/') {
            if !directories.contains(&&inside[..at]) {
                directories.push(&inside[..at]);
                disk.entry(&inside[..at], 0o040_755, &[]);
            }
        }
        disk.file(inside, Path::new(library));
    }
    for (name, text) in files {
        disk.entry(name, 0o100_644, text.as_bytes());
    }
    disk.entry("TRAILER!!!", 0, &[]);
    disk.0
}

/// Searches a directory tree for a file of this name.
fn find(directory: &Path, name: &str) -> Option<PathBuf> {
    fs::read_dir(directory).ok()?.flatten().map(|entry| entry.path()).find_map(|path| match path.is_dir() {
        true => find(&path, name),
        false => path.ends_with(name).then_some(path),
    })
}

/// A cpio archive in the "newc" format, which `man 5 cpio` describes.
struct Archive(Vec<u8>);

impl Archive {
    fn file(&mut self, name: &str, from: &Path) {
        let bytes = fs::read(from).unwrap_or_else(|e| panic!("{}: {e}", from.display()));
        let mode = fs::metadata(from).map_or(0o755, |metadata| metadata.permissions().mode() & 0o777);
        self.entry(name, 0o100_000 | mode, &bytes);
    }

    fn entry(&mut self, name: &str, mode: u32, bytes: &[u8]) {
        // The header fields: inode, mode, uid, gid, link count, mtime, size, two pairs of major and minor device
        // numbers, name length and checksum.
        let number = u32::try_from(self.0.len() / 4 + 1).expect("a small disk");
        let size = u32::try_from(bytes.len()).expect("a small file");
        let length = u32::try_from(name.len() + 1).expect("a short name");
        let head = [number, mode, 0, 0, 1, 0, size, 0, 0, 0, 0, length, 0].map(|field| format!("{field:08X}"));
        self.0.extend(format!("070701{}{name}\0", head.concat()).bytes());
        self.pad();
        self.0.extend(bytes);
        self.pad();
    }

    fn pad(&mut self) {
        self.0.resize(self.0.len().next_multiple_of(4), 0);
    }
}
