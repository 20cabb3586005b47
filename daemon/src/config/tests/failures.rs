//! Tests that a failure of the system is reported as such, and is not taken for a missing file or an unknown name.

use std::os::unix::fs::symlink;

use nix::errno::Errno;

use super::*;
use crate::sys::refuse::refuse;

/// Runs `work` in a thread in which each of the system `calls` fails.
pub fn failing<T: Send>(calls: &[libc::c_long], errno: Errno, work: impl FnOnce() -> T + Send) -> T {
    let refused = || {
        calls.iter().for_each(|call| refuse(*call, errno));
        work()
    };
    std::thread::scope(|scope| scope.spawn(refused).join().expect("no panic"))
}

/// The outcomes of a start and of a reload with `GOOD` in the directory `dir`.
fn start_and_reload(dir: &Path) -> [Outcome; 2] {
    let before = load_here(GOOD).for_start().expect("a valid file").keys;
    let (file, host) = (Arc::from(dir.join("t.conf")), Host::fake("a", &[]));
    [None, Some(&before)].map(|before| load_text(GOOD.as_bytes(), &file, "test", &host, before))
}

#[test]
fn a_default_file_that_cannot_be_examined_does_not_select_a_single_node() {
    let source = failing(&[libc::SYS_statx], Errno::EIO, || Source::locate(None));
    assert_eq!(source, Source::File(DEFAULT_FILE.into()));
}

#[test]
fn an_unreadable_part_of_uidgid_d_fails_a_reload_but_not_a_start() {
    // Reading the start of `/proc/self/mem` fails even for root.
    for (link, target, cause) in [
        ("uidgid.d", "uidgid.d", "cannot read the directory: Too many levels"),
        ("uidgid.d/app", "app", "cannot read the file: Too many levels"),
        ("uidgid.d/app", "/proc/self/mem", "cannot read the file: Input/output error"),
    ] {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let link = dir.path().join(link);
        std::fs::create_dir_all(link.parent().expect("a parent")).expect("a directory");
        symlink(target, link).expect("a link");
        let [start, reload] = start_and_reload(dir.path());
        accepted(&start, &["error", cause]);
        rejected(&reload, &["error", cause]);
    }
}

#[test]
fn a_broken_link_in_uidgid_d_is_only_reported() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::create_dir(dir.path().join("uidgid.d")).expect("a directory");
    symlink("missing", dir.path().join("uidgid.d/app")).expect("a link");
    start_and_reload(dir.path()).iter().for_each(|outcome| accepted(outcome, &["app: warning", "no file"]));
}

#[test]
fn a_failed_lookup_is_not_an_unknown_user() {
    let load = || with("logging {", "uidgid {\nuid: no-such-user\n}\nlogging {");
    let load_group = || with("logging {", "uidgid {\ngid: no-such-group\n}\nlogging {");
    // The first unknown name loads the further name services, whose answers can hide a failure from then on.
    rejected(&load(), &["14: error", "unknown user"]);
    rejected(&load_group(), &["14: error", "unknown group"]);
    let outcome = failing(&[libc::SYS_openat], Errno::EMFILE, load_group);
    rejected(&outcome, &["14: error", "cannot look up the group", "Too many open files"]);
    let outcome = failing(&[libc::SYS_openat], Errno::EMFILE, load);
    rejected(&outcome, &["14: error", "cannot look up the user", "Too many open files"]);

    // Each part of the hint helps: a numeric id during the failure, and a name after it.
    has(&outcome, &["check the name service, or use the numeric id"]);
    let admit = |user: &str| with("logging {", &format!("uidgid {{\nuid: {user}\n}}\nlogging {{"));
    assert!(failing(&[libc::SYS_openat], Errno::EMFILE, || admit("0")).config.is_some());
    assert!(admit("root").config.is_some());
}

#[test]
fn a_state_directory_that_cannot_be_examined_is_not_called_missing() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let link = dir.path().join("loop");
    symlink(&link, &link).expect("a link");
    let outcome = with("logging {", &format!("system {{\nstate_dir: {}\n}}\nlogging {{", link.display()));
    accepted(&outcome, &["warning: system.state_dir", "Too many levels"]);
}

#[test]
fn a_failed_name_lookup_is_reported_with_its_cause() {
    let host = Host::fake("a", &[]).with_names(|_| Err(std::io::Error::other("the server is down")));
    let load = |text: &str, host: &Host, before| load_text(text.as_bytes(), &Path::new("t").into(), "", host, before);
    let (literal, named) = (two(), two().replace("127.0.0.2", "b.test"));
    let cause = &["b.test", "the server is down"];
    accepted(&load(&named, &host.clone().verifying(), None), cause);
    rejected(&load(&named.replace("nodeid: 2", ""), &host, None), cause);
    rejected(&load(&named.replace("name: a", "name: z").replace("127.0.0.1", "10.0.0.1"), &host, None), cause);
    let legacy = "totem {\nversion: 2\ntransport: udpu\ninterface {\nbindnetaddr: 127.0.0.1\n\
                  member {\nmemberaddr: b.test\n}\n}\n}\n";
    rejected(&load(legacy, &host, None), cause);
    rejected(&load(&legacy.replace("127.0.0.1", "b.test"), &host, None), cause);
    let before = [&literal, &named].map(|text| load(text, &host, None).for_start().expect("a valid file").keys);
    rejected(&load(&named, &host, Some(&before[0])), cause);
    accepted(&load(&literal, &host, Some(&before[1])), cause);
}

#[test]
fn a_lookup_that_gets_no_thread_says_so() {
    let host = Host::fake("a", &[]).with_names(|_| Ok(vec![[127, 0, 0, 2].into()])).verifying();
    let text = two().replace("127.0.0.2", "b.test");
    let load = || load_text(text.as_bytes(), &Path::new("t").into(), "", &host, None);
    let outcome = failing(&[libc::SYS_clone, libc::SYS_clone3], Errno::EAGAIN, load);
    accepted(&outcome, &["b.test cannot be resolved", "cannot start a thread"]);
}

#[test]
fn a_failed_listing_of_the_interfaces_is_not_a_host_without_addresses() {
    let host = failing(&[libc::SYS_socket], Errno::EMFILE, Host::this);
    let text = GOOD.replace("        name: a\n", "").replace("127.0.0.1", "192.0.2.1");
    let outcome = load_text(text.as_bytes(), &Path::new("t").into(), "", &host, None);
    rejected(&outcome, &["no node matches", "cannot list the interfaces: Too many open files"]);
}
