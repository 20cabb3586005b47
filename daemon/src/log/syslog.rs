//! The connection to syslog: datagrams or, as in syslog(3), NUL-terminated lines if its socket is a stream.
//!
//! Its queue may hold no more than ten lines, fewer than a starting daemon has to say, so a full one is waited for;
//! only the log's thread waits, and most of its time is for the other targets. What is lost is counted, and told.

use std::io;
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use nix::poll::{poll, PollFd, PollFlags, PollTimeout};
use socket2::{Domain, SockAddr, Socket, Type};

/// Where it listens.
const SOCKET: &str = "/dev/log";
/// How long it is waited for at a stretch, and the part of the time after that.
const PATIENCE: Duration = Duration::from_millis(500);
const PART: u32 = 4;
/// How often it is told that lines were lost, at most.
const TELL_EVERY: Duration = Duration::from_secs(1);

/// The connection to the system log.
#[derive(Debug)]
pub struct Syslog {
    path: PathBuf,
    socket: Option<(Socket, Type)>,
    /// How long it may be waited for now, and since when no time was added.
    patience: Duration,
    since: Instant,
    /// Lines for which there was no room and that it was not told of, and when it was told last.
    lost: u64,
    told: Option<Instant>,
}

impl Default for Syslog {
    fn default() -> Syslog {
        Syslog::at(PathBuf::from(SOCKET))
    }
}

impl Syslog {
    fn at(path: PathBuf) -> Syslog {
        Syslog { path, socket: None, patience: PATIENCE, since: Instant::now(), lost: 0, told: None }
    }

    /// Sends a line; before it, if lines were lost, what `complaint` makes of their number. Where there is no system log,
    /// nothing happens.
    pub fn send(&mut self, line: &str, complaint: impl FnOnce(u64) -> String) {
        let is_due = self.lost > 0 && self.told.is_none_or(|told| told.elapsed() >= TELL_EVERY);
        if is_due && self.put(&complaint(self.lost), Duration::ZERO) {
            (self.lost, self.told) = (0, Some(Instant::now()));
        }
        let began = Instant::now();
        self.patience = PATIENCE.min(self.patience + began.duration_since(self.since) / PART);
        self.lost += u64::from(!self.put(line, self.patience));
        self.since = Instant::now();
        self.patience = self.patience.saturating_sub(self.since.duration_since(began));
    }

    /// Whether there was room for it in time.
    fn put(&mut self, line: &str, patience: Duration) -> bool {
        let deadline = Instant::now() + patience;
        let terminated = [line.as_bytes(), b"\0"].concat();
        let (mut is_fresh, mut sent) = (false, 0);
        loop {
            if self.socket.is_none() && !is_fresh {
                let socket = self.connect(Type::DGRAM).or_else(|_| self.connect(Type::STREAM));
                (self.socket, is_fresh, sent) = (socket.ok(), true, 0);
            }
            let Some((socket, kind)) = &self.socket else { return true };
            let rest = if *kind == Type::STREAM { &terminated[sent..] } else { line.as_bytes() };
            match socket.send_with_flags(rest, libc::MSG_NOSIGNAL) {
                Ok(count) if count < rest.len() => sent += count,
                Ok(_) => return true,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    let left = deadline.saturating_duration_since(Instant::now());
                    if left.is_zero() {
                        // The next line must not continue a partial one.
                        self.socket.take_if(|_| sent > 0);
                        return false;
                    }
                    let mut fds = [PollFd::new(socket.as_fd(), PollFlags::POLLOUT)];
                    // An interrupted wait is one that ended early.
                    let _count = poll(&mut fds, PollTimeout::try_from(left).unwrap_or(PollTimeout::ZERO));
                }
                // It may have been started anew since the last line.
                Err(_) => self.socket = None,
            }
        }
    }

    fn connect(&self, kind: Type) -> io::Result<(Socket, Type)> {
        let socket = Socket::new(Domain::UNIX, kind.nonblocking(), None)?;
        socket.connect(&SockAddr::unix(&self.path)?)?;
        Ok((socket, kind))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader};
    use std::os::unix::net::{UnixDatagram, UnixListener};

    fn system_log() -> (tempfile::TempDir, UnixDatagram, Syslog) {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("log");
        let socket = UnixDatagram::bind(&path).expect("the directory is ours");
        socket.set_read_timeout(Some(Duration::from_secs(30))).expect("a timeout can be set");
        (dir, socket, Syslog::at(path))
    }

    /// Sends more lines than its queue holds; how many.
    fn send_many(syslog: &mut Syslog) -> u64 {
        let queue = std::fs::read_to_string("/proc/sys/net/unix/max_dgram_qlen").expect("the kernel tells");
        let many = queue.trim().parse::<u64>().expect("a number") * 4;
        (0..many).for_each(|number| syslog.send(&number.to_string(), |lost| format!("{lost} lost")));
        many
    }

    fn receive(socket: &UnixDatagram) -> String {
        let mut line = [0; 64];
        let count = socket.recv(&mut line).expect("a line");
        String::from_utf8_lossy(&line[..count]).into_owned()
    }

    #[test]
    fn a_stream_is_reconnected_after_syslog_restarts() {
        let (_dir, _, mut syslog) = system_log();
        for line in ["before", "after"] {
            std::fs::remove_file(&syslog.path).expect("the previous socket");
            let listener = UnixListener::bind(&syslog.path).expect("bind");
            listener.set_nonblocking(true).expect("non-blocking mode");
            syslog.send(line, |lost| format!("{lost} lost"));
            let (stream, _) = listener.accept().expect("a connection");
            stream.shutdown(std::net::Shutdown::Both).expect("shutdown");
            let mut received = Vec::new();
            BufReader::new(stream).read_until(0, &mut received).expect("a line");
            assert_eq!(received, format!("{line}\0").as_bytes());
        }
    }

    #[test]
    fn a_system_log_that_is_slower_gets_every_line() {
        let (_dir, socket, mut syslog) = system_log();
        let reader = std::thread::spawn(move || {
            std::thread::sleep(PATIENCE / 10);
            std::iter::from_fn(|| Some(receive(&socket)).filter(|line| line != "end")).collect::<Vec<_>>()
        });
        let many = send_many(&mut syslog);
        syslog.send("end", |lost| format!("{lost} lost"));
        let sent: Vec<String> = (0..many).map(|number| number.to_string()).collect();
        assert_eq!(reader.join().expect("it ends"), sent);
    }

    #[test]
    fn one_that_stands_still_costs_little_time_and_learns_what_it_missed() {
        let (_dir, socket, mut syslog) = system_log();
        let began = Instant::now();
        let many = send_many(&mut syslog);
        assert!(began.elapsed() < PATIENCE * 4, "{:?}", began.elapsed());
        let lost = syslog.lost;
        assert!((1..many).contains(&lost), "{lost}");
        (0..many - lost).for_each(|number| assert_eq!(receive(&socket), number.to_string()));
        syslog.send("next", |lost| format!("{lost} lost"));
        assert_eq!([receive(&socket), receive(&socket)], [format!("{lost} lost"), "next".to_owned()]);
    }
}
