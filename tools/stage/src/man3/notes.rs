//! The sections that the pages of several libraries share: connecting, dispatching, and the lack of memory.

use super::libraries::Library;

const ENVIRONMENT: &str = "
- `EVENSONG_RUN_DIR`: The directory of the daemon's socket, by default /run/evensong. It must be the directory that the
  daemon uses. `evensong sandbox` sets the variable for the program that it runs. Set-user-ID and set-group-ID programs
  ignore it.";

const CONNECTING: &str = "
Connecting to the daemon can fail for these reasons. Run `evensong status` as the same user and with the same environment
to check the daemon, and ldd(1) to see which library the program loads.

- `@NO_DAEMON@`: No daemon listens in the run directory, or the process has no free descriptor. Start the daemon, or
  correct `EVENSONG_RUN_DIR`. This library cannot connect to corosync's daemon.@NO_SERVICE@
- `@ERR@_ACCESS`: The user may not connect, or may not enter the run directory. Add the user or its primary group to
  `uidgid` in corosync.conf(5).
- `@ERR@_NO_RESOURCES`: The daemon has reached a limit on connections, memory or descriptors. Its log names the limit.
- `@ERR@_NO_MEMORY`: The process is out of memory or address space, or has called mlockall(2) and reached its limit of
  locked memory.";

const NO_VOTEQUORUM: &str = " The same error results if corosync.conf(5) names no quorum provider.";

const DISPATCHING: &str = "
A handle's descriptor is readable exactly while an event has not yet been handed to a callback, or the connection has
ended. That also holds inside a callback. A callback may call any function of the library, including the dispatch
function. docs/programming/DISPATCH.md in evensong's documentation has the full rules.";

const MEMORY: &str = "
When malloc(3) fails, the library takes allocations of up to 17 KiB from a static reserve, so ordinary calls and callbacks
keep working. A call can return `@ERR@_NO_MEMORY` if it needs a larger allocation, returns allocated memory, or keeps
memory, as a new handle does.@RECEIVING@

The process still aborts if it also uses up the reserve of 248 KiB, for example with many concurrent or nested calls. The
C library also aborts if it cannot allocate a thread's own storage. A thread needs that storage when it first waits for
another thread or, after dlopen(3), first uses the library. A first dispatch call checks for it, but another thread can
take the last memory after that check.";

const RECEIVING: &str =
    " A thread's first dispatch call fails in the same way, and leaves the events pending. So does a dispatch call that
has no memory for a cpg or evs message. Any other call that fails while it receives a large message or event has lost it.";

/// The titles and Markdown texts of the shared sections on one of the library's pages.
pub fn sections(library: &Library, page: &str) -> Vec<(&'static str, String)> {
    if matches!(library.name, "libcorosync_common" | "libSaAmf") {
        return Vec::new();
    }
    let is_overview = page == library.overview;
    let is_about = |endings: &[&str]| is_overview || endings.iter().any(|ending| page.ends_with(ending));
    let uses_daemon = library.name != "libSaTmr";
    let connects = uses_daemon
        && is_about(&["_initialize", "_initialize_map", "Initialize", "sam_register"])
        && !page.to_lowercase().contains("iteration");
    // The replica library has its own dispatch, and allocates more than the reserve could supply.
    let is_replica = library.name == "libevensong_replica";
    let dispatches = uses_daemon
        && !is_replica
        && library.name != "libsam"
        && is_about(&["_fd_get", "_dispatch", "SelectionObjectGet", "Dispatch"]);
    let all = [
        (connects, "CONNECTION FAILURES", CONNECTING),
        (dispatches, "DISPATCHING", DISPATCHING),
        (is_overview && !is_replica, "OUT OF MEMORY", MEMORY),
        (connects, "ENVIRONMENT", ENVIRONMENT),
    ];
    all.into_iter().filter(|(applies, ..)| *applies).map(|(_, title, text)| (title, fill_in(library, text))).collect()
}

fn fill_in(library: &Library, text: &str) -> String {
    text.replace("@NO_DAEMON@", if library.name == "libevs" { "@ERR@_TRY_AGAIN" } else { "@ERR@_LIBRARY" })
        .replace("@NO_SERVICE@", if library.name == "libvotequorum" { NO_VOTEQUORUM } else { "" })
        .replace("@RECEIVING@", if library.name == "libsam" { "" } else { RECEIVING })
        .replace("@ERR@", if library.name.starts_with("libSa") { "SA_AIS_ERR" } else { "CS_ERR" })
}
