//! The connection to syslog. It sends datagrams or, like syslog(3), NUL-terminated lines if the socket is a stream.
//!
//! The socket's queue may hold only ten lines, fewer than a starting daemon logs, so the logging thread waits when it
//! is full. A time budget limits that wait, so that a stalled syslog leaves most of the thread's time to the other
//! targets. Dropped lines are counted, and the count is sent later.

use std::io;
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use nix::poll::{poll, PollFd, PollFlags, PollTimeout};
use socket2::{Domain, SockAddr, Socket, Type};

/// The socket of the syslog daemon.
const SOCKET: &str = "/dev/log";
/// The maximum budget for waiting.
const BUDGET_MAX: Duration = Duration::from_millis(500);
/// Each send first adds to the budget the time since the previous send, divided by this number.
const REFILL_DIVISOR: u32 = 4;
/// The minimum interval between two reports of dropped lines.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The connection to the system log.
#[derive(Debug)]
pub struct Syslog {
    path: PathBuf,
    socket: Option<(Socket, Type)>,
    /// The remaining budget for waiting.
    budget: Duration,
    budget_max: Duration,
    /// When the last send ended. The next refill of `budget` counts from then.
    since: Instant,
    /// The number of dropped lines not reported yet.
    lost: u64,
    /// When dropped lines were last reported.
    reported: Option<Instant>,
}

impl Default for Syslog {
    fn default() -> Syslog {
        Syslog::at(PathBuf::from(SOCKET))
    }
}

impl Syslog {
    fn at(path: PathBuf) -> Syslog {
        Syslog {
            path,
            socket: None,
            budget: BUDGET_MAX,
            budget_max: BUDGET_MAX,
            since: Instant::now(),
            lost: 0,
            reported: None,
        }
    }

    /// Sends a line. If earlier lines were dropped, it first sends the message that `loss_message` builds from their
    /// number, at most once per `REPORT_INTERVAL`. Does nothing if syslog is not running.
    pub fn send(&mut self, line: &str, loss_message: impl FnOnce(u64) -> String) {
        let is_due = self.lost > 0 && self.reported.is_none_or(|reported| reported.elapsed() >= REPORT_INTERVAL);
        if is_due && self.put(&loss_message(self.lost), Duration::ZERO) {
            (self.lost, self.reported) = (0, Some(Instant::now()));
        }
        let began = Instant::now();
        self.budget = self.budget_max.min(self.budget + began.duration_since(self.since) / REFILL_DIVISOR);
        self.lost += u64::from(!self.put(line, self.budget));
        self.since = Instant::now();
        self.budget = self.budget.saturating_sub(self.since.duration_since(began));
    }

    /// Sends one line. Returns `false` if the socket's queue stayed full for `timeout`. A line for which there is no
    /// connection counts as sent.
    fn put(&mut self, line: &str, timeout: Duration) -> bool {
        let deadline = Instant::now() + timeout;
        let terminated = [line.as_bytes(), b"\0"].concat();
        // `is_fresh` is true once this call has tried to connect.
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
                        // If part of the line was sent, close the stream, so that the next line does not continue it.
                        self.socket.take_if(|_| sent > 0);
                        return false;
                    }
                    let mut fds = [PollFd::new(socket.as_fd(), PollFlags::POLLOUT)];
                    // After an interrupted poll, the loop simply tries again.
                    let _count = poll(&mut fds, PollTimeout::try_from(left).unwrap_or(PollTimeout::ZERO));
                }
                // Syslog may have been restarted since the last line, so reconnect once.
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

    /// Only a fault makes a test wait this long.
    const TIMEOUT: Duration = Duration::from_secs(30);

    fn system_log() -> (tempfile::TempDir, UnixDatagram, Syslog) {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("log");
        let socket = UnixDatagram::bind(&path).expect("the directory is writable");
        socket.set_read_timeout(Some(TIMEOUT)).expect("a timeout can be set");
        (dir, socket, Syslog::at(path))
    }

    /// Sends more lines than the socket's queue holds, and returns their number.
    fn send_many(syslog: &mut Syslog) -> u64 {
        let queue = std::fs::read_to_string("/proc/sys/net/unix/max_dgram_qlen").expect("the sysctl is readable");
        let many = queue.trim().parse::<u64>().expect("a number") + 1000;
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
    fn a_slow_syslog_gets_every_line() {
        let (_dir, socket, mut syslog) = system_log();
        // A busy host may delay the reader for longer than the usual budget.
        (syslog.budget, syslog.budget_max) = (TIMEOUT, TIMEOUT);
        let reader = std::thread::spawn(move || {
            std::thread::sleep(BUDGET_MAX / 10);
            std::iter::from_fn(|| Some(receive(&socket)).filter(|line| line != "end")).collect::<Vec<_>>()
        });
        let many = send_many(&mut syslog);
        syslog.send("end", |lost| format!("{lost} lost"));
        let sent: Vec<String> = (0..many).map(|number| number.to_string()).collect();
        assert_eq!(reader.join().expect("the reader does not panic"), sent);
    }

    #[test]
    fn a_stalled_syslog_costs_little_time_and_gets_a_count_of_dropped_lines() {
        let (_dir, socket, mut syslog) = system_log();
        let began = Instant::now();
        let many = send_many(&mut syslog);
        // A wait of `BUDGET_MAX` for each dropped line would take minutes.
        assert!(began.elapsed() < TIMEOUT, "{:?}", began.elapsed());
        let lost = syslog.lost;
        assert!((1..many).contains(&lost), "{lost}");
        (0..many - lost).for_each(|number| assert_eq!(receive(&socket), number.to_string()));
        syslog.send("next", |lost| format!("{lost} lost"));
        assert_eq!([receive(&socket), receive(&socket)], [format!("{lost} lost"), "next".to_owned()]);
    }
}
