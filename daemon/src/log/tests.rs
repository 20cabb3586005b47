//! Tests the logger: filtering by level, rotation, blocked targets and panics.

use super::*;

/// Only a fault makes a test wait this long, even on a busy or emulated host.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Settings that log only to the file `path`, without timestamps.
fn quiet(path: &std::path::Path) -> LogConfig {
    let general = Target {
        to_stderr: false,
        to_syslog: false,
        to_logfile: true,
        logfile: Some(path.to_owned()),
        ..Target::default()
    };
    LogConfig { timestamp: Timestamp::Off, general, ..LogConfig::default() }
}

/// Starts a logger that waits for its thread when it is dropped, however slow the host is.
fn start(config: &LogConfig) -> Result<Logger, StartError> {
    let mut logger = super::start(config)?;
    logger.flush_max = TIMEOUT;
    Ok(logger)
}

fn put(logger: &Logger, level: Level, text: &str) {
    logger.queue.put(record(level, Subsystem::Cpg, text.to_owned(), Location::caller()));
}

#[test]
fn a_file_gets_all_messages_of_its_priority_before_the_logger_stops() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let path = dir.path().join("log");
    let logger = start(&quiet(&path)).expect("starts");
    for n in 0..1000 {
        put(&logger, Level::Info, &format!("line {n}"));
    }
    put(&logger, Level::Debug, "not this one");
    drop(logger);
    let text = std::fs::read_to_string(&path).expect("file is there");
    assert_eq!(text.lines().count(), 1000);
    assert!(text.lines().last().expect("lines").ends_with("evensongd info    [CPG   ] line 999"));
}

#[test]
fn debug_of_a_subsystem_overrides_its_priority() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let path = dir.path().join("log");
    let mut config = quiet(&path);
    config.subsystems.insert("CPG".to_owned(), Target { debug: Debug::On, ..config.general.clone() });
    assert_eq!(config.target(Subsystem::Cpg).level(), Some(Level::Debug));
    assert_eq!(config.target(Subsystem::Evs).level(), Some(Level::Info));
    let logger = start(&config).expect("starts");
    put(&logger, Level::Debug, "seen");
    put(&logger, Level::Trace, "unseen");
    drop(logger);
    let text = std::fs::read_to_string(&path).expect("file is there");
    assert!(text.contains("seen") && !text.contains("unseen"));
}

#[test]
fn a_file_that_cannot_be_opened_does_not_stop_the_log() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let good = dir.path().join("good");
    let mut config = quiet(&dir.path().join("no/such/dir/log"));
    config.subsystems.insert("MAIN".to_owned(), Target { logfile: Some(good.clone()), ..config.general.clone() });
    drop(start(&config).expect("starts"));
    let text = std::fs::read_to_string(&good).expect("file is there");
    assert!(text.contains("cannot write to log file") && text.contains("no/such/dir"), "{text}");
}

#[test]
fn rotation_reopens_the_file() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let path = dir.path().join("log");
    let logger = start(&quiet(&path)).expect("starts");
    put(&logger, Level::Info, "before");
    assert!(logger.queue.flush(TIMEOUT));
    std::fs::rename(&path, dir.path().join("log.1")).expect("renames");
    logger.queue.reopen();
    put(&logger, Level::Info, "after");
    assert!(logger.queue.flush(TIMEOUT));
    assert!(std::fs::read_to_string(&path).expect("new file").contains("after"));
    assert!(std::fs::read_to_string(dir.path().join("log.1")).expect("old file").contains("before"));
}

#[test]
fn the_result_of_reopening_is_reported_once_the_new_file_exists() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let path = dir.path().join("log");
    let logger = start(&quiet(&path)).expect("starts");
    std::fs::rename(&path, dir.path().join("log.1")).expect("renames");
    let (sender, receiver) = mpsc::channel();
    logger.queue.reopen_then(move |status| sender.send((status, path.exists())).expect("the test waits"));
    assert_eq!(receiver.recv_timeout(TIMEOUT), Ok((Status::Ok, true)));
}

#[test]
fn a_blocked_target_drops_messages_without_blocking_the_caller() {
    // The FIFO is open but never read, so the logging thread blocks once it is full.
    let dir = tempfile::tempdir().expect("temporary directory");
    let path = dir.path().join("fifo");
    nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).expect("makes a FIFO");
    let reader = std::fs::OpenOptions::new().read(true).write(true).open(&path).expect("opens");
    let logger = super::start(&quiet(&path)).expect("starts");
    let (finished, result) = mpsc::channel();
    std::thread::spawn(move || {
        let long = "x".repeat(1000);
        let mut has_dropped = false;
        for _ in 0..QUEUE_MAX + 1000 {
            put(&logger, Level::Info, &long);
            // Check after each record, because the logging thread resets the count when it reports the drops. That can
            // happen during this loop if the thread starts late.
            has_dropped |= logger.queue.dropped.load(Ordering::Relaxed) > 0;
        }
        drop(logger);
        finished.send(has_dropped)
    });
    let has_dropped = result.recv_timeout(TIMEOUT);
    assert!(has_dropped.expect("neither logging nor dropping the logger may wait for the blocked FIFO"));
    drop(reader);
}

#[test]
fn debug_lines_for_a_blocked_target_leave_space_for_a_membership_change() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let path = dir.path().join("fifo");
    nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).expect("makes a FIFO");
    let mut reader = std::fs::OpenOptions::new().read(true).write(true).open(&path).expect("opens");
    let mut config = quiet(&path);
    config.general.debug = Debug::Trace;
    let logger = start(&config).expect("starts");
    let put_as =
        |level, subsystem, text: &str| logger.queue.put(record(level, subsystem, text.to_owned(), Location::caller()));

    // Nothing reads the FIFO yet, so the logging thread blocks during these floods.
    let long = "x".repeat(1000);
    let flooded =
        [Subsystem::Cpg, Subsystem::Ipc, Subsystem::Config, Subsystem::Knet, Subsystem::Votequorum, Subsystem::Sync];
    for _ in 0..QUEUE_MAX {
        put_as(Level::Trace, Subsystem::Totem, &long);
        for subsystem in flooded {
            put_as(Level::Debug, subsystem, &long);
        }
    }
    put_as(Level::Debug, Subsystem::Totem, "the reason");
    put_as(Level::Notice, Subsystem::Totem, "the new ring");

    let mut writer = reader.try_clone().expect("duplicates the descriptor");
    let reading = std::thread::spawn(move || {
        let lines = std::io::BufRead::lines(std::io::BufReader::new(&mut reader)).map(|line| line.expect("reads"));
        Vec::from_iter(lines.take_while(|line| line != "end"))
    });
    drop(logger);
    writer.write_all(b"end\n").expect("writes");
    let lines = reading.join().expect("the reader ends");
    for words in ["the reason", "the new ring", "log messages were lost"] {
        assert!(lines.iter().any(|line| line.contains(words)), "no line has {words:?}");
    }
}

#[test]
fn suppressed_debug_lines_are_counted_although_no_line_follows() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let path = dir.path().join("log");
    let mut config = quiet(&path);
    config.general.debug = Debug::On;
    let logger = start(&config).expect("starts");
    let now = Instant::now();
    let admitted = (0..debug::BURST + 1).filter(|_| logger.queue.admit(Topic::Groups, now)).count();
    assert_eq!(admitted, debug::BURST as usize);
    let summary = "debug   [CPG   ] The rate limit has suppressed 1 lines about joins and leaves";
    while !std::fs::read_to_string(&path).expect("file is there").contains(summary) {
        assert!(now.elapsed() < TIMEOUT, "the count must be written");
        std::thread::sleep(Duration::from_millis(20));
    }
}

#[test]
fn a_line_of_a_topic_that_is_off_is_not_formatted() {
    assert_eq!(debug::topics(), evensong_core::debug::Topics::default());
    for topic in Topic::ALL {
        debug::write(topic, || panic!("the text of {topic:?} must not be built"));
    }
}

#[test]
fn new_settings_apply_although_a_blocked_target_filled_the_queue() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let (pipe, path) = (dir.path().join("fifo"), dir.path().join("log"));
    nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).expect("makes a FIFO");
    let mut reader = std::fs::OpenOptions::new().read(true).write(true).open(&pipe).expect("opens");
    let capacity = nix::fcntl::fcntl(&reader, nix::fcntl::FcntlArg::F_GETPIPE_SZ).expect("a pipe") as usize;
    reader.write_all(&vec![0; capacity]).expect("fills the pipe");
    let logger = start(&quiet(&pipe)).expect("starts");
    // The queue stays full only once the logging thread has received one record and is blocked writing it.
    let mut offered = 0;
    while offered - logger.queue.dropped.load(Ordering::Relaxed) <= QUEUE_MAX as u64 {
        put(&logger, Level::Info, &"x".repeat(100));
        offered += 1;
    }
    logger.queue.configure(quiet(&path));
    // This makes room for a few records, far fewer than are queued.
    std::io::Read::read_exact(&mut reader, &mut vec![0; capacity / 4]).expect("reads");
    assert!(logger.queue.flush(TIMEOUT), "the logger must stop writing to the FIFO");
    put(&logger, Level::Info, "after");
    drop(logger);
    assert!(std::fs::read_to_string(&path).expect("file is there").contains("after"));
}

/// The reader of a FIFO may be started after the daemon.
#[test]
fn a_pipe_without_a_reader_holds_up_neither_the_start_nor_other_targets() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let (pipe, path) = (dir.path().join("fifo"), dir.path().join("log"));
    nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).expect("makes a FIFO");
    let mut config = quiet(&pipe);
    config.subsystems.insert("MAIN".to_owned(), Target { logfile: Some(path.clone()), ..config.general.clone() });
    let (started, wait) = mpsc::channel();
    std::thread::spawn(move || started.send(start(&config).expect("starts")));
    let logger = wait.recv_timeout(TIMEOUT).expect("the start must not wait for a reader");
    for _ in 0..QUEUE_MAX / 8 {
        put(&logger, Level::Info, &"x".repeat(1000));
    }
    logger.queue.put(record(Level::Info, Subsystem::Main, "last".to_owned(), Location::caller()));
    assert!(logger.queue.flush(TIMEOUT));
    assert!(std::fs::read_to_string(&path).expect("file is there").contains("last"));
    let mut first = [0; 1000];
    std::io::Read::read_exact(&mut std::fs::File::open(&pipe).expect("a pipe"), &mut first).expect("lines are there");
}

/// The test runs itself as a child process, which panics.
#[test]
fn a_panic_leaves_the_flight_record() {
    const DIR: &str = "EVENSONG_TEST_CRASHES_IN";
    if let Some(dir) = std::env::var_os(DIR) {
        flight::set_crash_dump_dir(std::path::Path::new(&dir));
        abort_on_panic();
        panic!("deliberate panic");
    }
    let dir = tempfile::tempdir().expect("temporary directory");
    let mut again = std::process::Command::new(std::env::current_exe().expect("it runs"));
    again.args(["--exact", "log::tests::a_panic_leaves_the_flight_record"]).env(DIR, dir.path());
    assert!(!again.output().expect("it runs").status.success());
    let record = std::fs::read(dir.path().join("fdata")).expect("it is written");
    let record = evensong_core::flight::decode(&record).expect("the dump is complete");
    assert!(record.iter().any(|entry| entry.text.contains("deliberate panic")), "{record:?}");
}

#[test]
fn long_messages_are_cut_at_a_character_boundary() {
    let record = record(Level::Info, Subsystem::Main, "ä".repeat(TEXT_MAX), Location::caller());
    assert!(record.text.len() <= TEXT_MAX + 6 && record.text.ends_with(" [cut]"));
}

#[test]
fn before_the_start_info_is_on_and_debug_off() {
    assert!(enabled(Level::Info, Subsystem::Main));
    assert!(!enabled(Level::Debug, Subsystem::Main));
}

/// The panic hook belongs to the process, so the test runs itself as a child.
#[test]
fn only_a_contained_panic_is_survived() {
    use std::os::unix::process::ExitStatusExt;
    if std::env::var_os("EVENSONG_TEST_PANIC").is_some() {
        nix::sys::resource::setrlimit(nix::sys::resource::Resource::RLIMIT_CORE, 0, 0).expect("a lower limit");
        abort_on_panic();
        assert!(evensong_core::containment::contain_panic(|| panic!("in a decoder")).is_err());
        println!("survived");
        panic!("elsewhere");
    }
    let child = std::process::Command::new(std::env::current_exe().expect("the test binary"))
        .args(["only_a_contained_panic_is_survived", "--nocapture"])
        .env("EVENSONG_TEST_PANIC", "1")
        .output()
        .expect("it starts");
    assert!(String::from_utf8_lossy(&child.stdout).contains("survived\n"), "{child:?}");
    assert!(String::from_utf8_lossy(&child.stderr).contains("elsewhere"), "{child:?}");
    assert_eq!(child.status.signal(), Some(libc::SIGABRT));
}
