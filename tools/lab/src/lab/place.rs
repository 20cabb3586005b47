//! A thread in namespaces of its own. What it starts runs in them, as a direct child of the test:
//! signals, exit codes and pipes are those of any other program. When the thread ends, its children
//! are killed, and with the last process the kernel removes network, mounts and memory.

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
    /// A thread that first does `enter`, which may call `unshare`, and then what it is told.
    pub fn new(name: &str, enter: impl FnOnce() -> Result<(), String> + Send + 'static) -> Result<Place, String> {
        let (jobs, queue) = mpsc::channel::<Job>();
        let (entered, result) = mpsc::channel();
        let thread = std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            let done = enter();
            let failed = done.is_err();
            // Whoever made the place waits for this.
            let _told = entered.send(done);
            if !failed {
                queue.into_iter().for_each(|job| job());
            }
        });
        thread.map_err(|e| format!("no thread for {name}: {e}"))?;
        result.recv().map_err(|_| format!("{name}: panicked while it entered its namespaces"))??;
        Ok(Place { name: name.to_owned(), jobs: Mutex::new(jobs) })
    }

    /// Does something there, and waits for it. It must not start threads: those cannot be in
    /// another process namespace than the rest.
    pub fn run<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> T {
        let (sender, result) = mpsc::channel();
        let job = Box::new(move || {
            // Whoever asked waits for this.
            let _told = sender.send(job());
        });
        self.jobs.lock().expect("nobody panics with it").send(job).expect("the thread lives as long as this");
        result.recv().unwrap_or_else(|_| panic!("{}: the job panicked", self.name))
    }
}

/// Folders that a node has for itself, empty.
const EMPTY: [&str; 2] = ["/run", "/dev/shm"];
/// Folders that a node sees as they are, and whose changes nobody else sees.
const COPIED: [&str; 2] = ["/etc", "/var"];
/// Folders below those that are made if they are missing, and in which all files are removed.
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

/// Makes the calling thread a machine of its own, with its name. What it starts next is process 1
/// there, and must never end.
pub fn enter_machine(name: &str, hosts: &str) -> Result<(), String> {
    let all = CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWUTS | CloneFlags::CLONE_NEWIPC;
    unshare(all).map_err(|e| format!("no namespaces: {e}"))?;
    nix::unistd::sethostname(name).map_err(|e| format!("host name: {e}"))?;
    let none: Option<&str> = None;
    mount(none, "/", none, MsFlags::MS_REC | MsFlags::MS_PRIVATE, none).map_err(|e| format!("mounts: {e}"))?;
    for folder in EMPTY {
        mount(Some("lab"), folder, Some("tmpfs"), MsFlags::empty(), Some("mode=1777"))
            .map_err(|e| format!("{folder}: {e}"))?;
    }
    make("/run/lock")?;
    for folder in COPIED {
        let (above, work) = (format!("/run/lab{folder}/above"), format!("/run/lab{folder}/work"));
        make(&above)?;
        make(&work)?;
        let options = format!("lowerdir={folder},upperdir={above},workdir={work}");
        mount(Some("lab"), folder, Some("overlay"), MsFlags::empty(), Some(options.as_str()))
            .map_err(|e| format!("a private copy of {folder}: {e}"))?;
    }
    for folder in CLEARED {
        make(folder)?;
        clear(Path::new(folder))?;
    }
    std::fs::write("/etc/hosts", hosts).map_err(|e| format!("/etc/hosts: {e}"))?;
    unshare(CloneFlags::CLONE_NEWPID).map_err(|e| format!("no process namespace: {e}"))
}

fn make(folder: &str) -> Result<(), String> {
    std::fs::create_dir_all(folder).map_err(|e| format!("{folder}: {e}"))
}

/// Removes the files below a folder and keeps the folders, with their owners and modes.
fn clear(folder: &Path) -> Result<(), String> {
    let failed = |e: std::io::Error| format!("{}: {e}", folder.display());
    for entry in std::fs::read_dir(folder).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        match entry.file_type().map_err(failed)?.is_dir() {
            true => clear(&entry.path())?,
            false => std::fs::remove_file(entry.path()).map_err(failed)?,
        }
    }
    Ok(())
}
