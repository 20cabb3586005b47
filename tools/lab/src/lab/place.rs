//! A thread that lives in its own Linux namespaces, and runs jobs there.
//!
//! A process that it starts runs in those namespaces as a direct child of the test, so signals, exit codes and pipes
//! work as for any other program. When the thread ends, its children are killed. When the last process has
//! exited, the kernel removes the namespaces with their network, mounts and memory.

use std::path::Path;
use std::sync::mpsc::{self, Sender};
use std::sync::Mutex;

use nix::mount::{mount, MsFlags};
use nix::sched::{unshare, CloneFlags};

type Job = Box<dyn FnOnce() + Send>;

/// Namespaces, and the thread that is in them.
#[derive(Debug)]
pub struct Place {
    name: String,
    jobs: Mutex<Sender<Job>>,
}

impl Place {
    /// Starts a thread that calls `enter`, which may call `unshare`, and then runs the submitted jobs.
    pub fn new(name: &str, enter: impl FnOnce() -> Result<(), String> + Send + 'static) -> Result<Place, String> {
        let (jobs, queue) = mpsc::channel::<Job>();
        let (entered, result) = mpsc::channel();
        let thread = std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            let done = enter();
            let failed = done.is_err();
            // `new` waits for this result.
            let _sent = entered.send(done);
            if !failed {
                queue.into_iter().for_each(|job| job());
            }
        });
        thread.map_err(|e| format!("no thread for {name}: {e}"))?;
        result.recv().map_err(|_| format!("{name}: panicked while it entered its namespaces"))??;
        Ok(Place { name: name.to_owned(), jobs: Mutex::new(jobs) })
    }

    /// Runs a job in the namespaces, and returns its result. The job must not start threads: on a node, this thread's
    /// children go into a new pid namespace, and all threads of a process must be in the same one.
    pub fn run<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> T {
        let (sender, result) = mpsc::channel();
        let job = Box::new(move || {
            // The caller of `run` waits for this result.
            let _sent = sender.send(job());
        });
        self.jobs.lock().expect("the mutex must not be poisoned").send(job).expect("the thread must be running");
        result.recv().unwrap_or_else(|_| panic!("{}: the job panicked", self.name))
    }
}

/// Directories on which each node mounts an empty tmpfs.
const EMPTY: [&str; 2] = ["/run", "/dev/shm"];
/// Directories on which each node mounts an overlay, so that its changes stay private.
const COPIED: [&str; 2] = ["/etc", "/var"];
/// Directories in those overlays that are created if they are missing, and emptied of files.
const CLEARED: [&str; 6] = [
    "/etc/corosync",
    "/var/lib/corosync",
    "/var/lib/evensong",
    "/var/lib/pacemaker",
    "/var/log/corosync",
    "/var/log/pacemaker",
];

/// Puts the calling thread into a network of its own.
pub fn enter_network() -> Result<(), String> {
    unshare(CloneFlags::CLONE_NEWNET).map_err(|e| format!("no network namespace: {e}"))
}

/// Moves the calling thread into the namespaces of a new node with this host name. The next process that it starts
/// becomes the node's process 1. That process must never exit.
pub fn enter_machine(name: &str, hosts: &str) -> Result<(), String> {
    let all = CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWUTS | CloneFlags::CLONE_NEWIPC;
    unshare(all).map_err(|e| format!("no namespaces: {e}"))?;
    nix::unistd::sethostname(name).map_err(|e| format!("host name: {e}"))?;
    let none: Option<&str> = None;
    mount(none, "/", none, MsFlags::MS_REC | MsFlags::MS_PRIVATE, none).map_err(|e| format!("mounts: {e}"))?;
    for dir in EMPTY {
        mount(Some("lab"), dir, Some("tmpfs"), MsFlags::empty(), Some("mode=1777"))
            .map_err(|e| format!("{dir}: {e}"))?;
    }
    make("/run/lock")?;
    for dir in COPIED {
        let (above, work) = (format!("/run/lab{dir}/above"), format!("/run/lab{dir}/work"));
        make(&above)?;
        make(&work)?;
        let options = format!("lowerdir={dir},upperdir={above},workdir={work}");
        mount(Some("lab"), dir, Some("overlay"), MsFlags::empty(), Some(options.as_str()))
            .map_err(|e| format!("a private copy of {dir}: {e}"))?;
    }
    for dir in CLEARED {
        make(dir)?;
        clear(Path::new(dir))?;
    }
    std::fs::write("/etc/hosts", hosts).map_err(|e| format!("/etc/hosts: {e}"))?;
    unshare(CloneFlags::CLONE_NEWPID).map_err(|e| format!("no process namespace: {e}"))
}

fn make(dir: &str) -> Result<(), String> {
    std::fs::create_dir_all(dir).map_err(|e| format!("{dir}: {e}"))
}

/// Removes the files below a directory and keeps the subdirectories, with their owners and modes.
fn clear(dir: &Path) -> Result<(), String> {
    let failed = |e: std::io::Error| format!("{}: {e}", dir.display());
    for entry in std::fs::read_dir(dir).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        match entry.file_type().map_err(failed)?.is_dir() {
            true => clear(&entry.path())?,
            false => std::fs::remove_file(entry.path()).map_err(failed)?,
        }
    }
    Ok(())
}
