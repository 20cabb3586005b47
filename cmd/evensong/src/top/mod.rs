//! `evensong top`: the live screen.
//!
//! A separate thread queries the daemon, so that the keyboard works even while the daemon does not respond. The
//! terminal is restored however the program ends: by a key press, a signal, an error or a panic.

mod screen;

use std::io::IsTerminal;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::Arc;
use std::time::Duration;

use evensong_command::output::status::Snapshot;
use evensong_command::Failure;
use nix::errno::Errno;
use nix::poll::{poll, PollFd, PollFlags};
use nix::sys::signal::{raise, Signal};
use ratatui::crossterm::event::{self, Event, KeyEventKind};
use ratatui::DefaultTerminal;
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};

use crate::source::Source;
use screen::{Action, Screen};

/// The poll timeout in milliseconds, which bounds the delay of redraws and of the reaction to a signal.
const POLL_TIMEOUT_MS: u8 = 100;
/// The signals that end the program.
const EXIT_SIGNALS: [i32; 4] = [SIGHUP, SIGINT, SIGQUIT, SIGTERM];

/// A new snapshot, or the error message of a failed query.
type Update = Result<Snapshot, String>;

/// Shows the screen until the user quits.
pub fn run(interval: Duration) -> Result<(), Failure> {
    if !(std::io::stdin().is_terminal() && std::io::stdout().is_terminal()) {
        return Err(Failure::new("evensong top needs a terminal; use evensong status instead"));
    }
    // Connect before switching screens, so that a missing daemon gives the same error as in the other subcommands.
    let mut source = Source::open()?;
    let first = source.status()?;
    let terminal_error = |error: std::io::Error| Failure::new(format!("Terminal error: {error}"));
    let ended = Arc::new(AtomicBool::new(false));
    for signal in EXIT_SIGNALS {
        signal_hook::flag::register(signal, ended.clone()).map_err(terminal_error)?;
    }
    let (intervals, new_intervals) = mpsc::channel();
    let (sender, updates) = mpsc::channel();
    std::thread::spawn(move || query_loop(source, interval, &new_intervals, &sender));
    // `try_init` also installs a panic hook that restores the terminal.
    let shown = ratatui::try_init().map_err(terminal_error).and_then(|mut terminal| {
        show(&mut terminal, Screen::new(first, interval), &updates, &intervals, &ended).map_err(terminal_error)
    });
    ratatui::restore();
    shown
}

fn show(
    terminal: &mut DefaultTerminal,
    mut screen: Screen,
    updates: &Receiver<Update>,
    intervals: &Sender<Duration>,
    ended: &AtomicBool,
) -> std::io::Result<()> {
    while !ended.load(Ordering::Relaxed) {
        while let Ok(update) = updates.try_recv() {
            screen.update(update);
        }
        terminal.draw(|frame| screen.draw(frame))?;
        if !wait_for_keys()? {
            continue;
        }
        while event::poll(Duration::ZERO)? {
            // Resize events are ignored, because the next draw picks up the new size.
            let Event::Key(key) = event::read()? else { continue };
            match screen.key(key).filter(|_| key.kind != KeyEventKind::Release) {
                Some(Action::End) => return Ok(()),
                Some(Action::SuspendProcess) => *terminal = suspend_process()?,
                // The send cannot fail, because the query thread lives as long as this loop.
                Some(Action::Interval(interval)) => drop(intervals.send(interval)),
                None => {}
            }
        }
    }
    Ok(())
}

/// Suspends the process, and sets the terminal up again when it resumes. In raw mode Ctrl-Z is an ordinary key, so the
/// signal must be raised here.
fn suspend_process() -> std::io::Result<DefaultTerminal> {
    ratatui::restore();
    raise(Signal::SIGTSTP)?;
    ratatui::try_init()
}

/// Waits up to `POLL_TIMEOUT_MS` for input, and returns whether there is any. A hangup is an error, because reading
/// from a closed terminal would return end-of-file in an endless loop.
fn wait_for_keys() -> std::io::Result<bool> {
    let stdin = std::io::stdin();
    let mut terminal = [PollFd::new(stdin.as_fd(), PollFlags::POLLIN)];
    match poll(&mut terminal, POLL_TIMEOUT_MS) {
        // The caller checks whether the signal ends the program.
        Err(Errno::EINTR) => return Ok(false),
        polled => polled?,
    };
    let seen = terminal[0].revents().unwrap_or(PollFlags::empty());
    if seen.intersects(PollFlags::POLLHUP | PollFlags::POLLERR | PollFlags::POLLNVAL) {
        return Err(std::io::Error::other("hangup"));
    }
    Ok(seen.contains(PollFlags::POLLIN))
}

/// Queries the daemon at each interval, and reconnects after a failure. Returns when the main thread has closed its
/// channels.
fn query_loop(source: Source, mut interval: Duration, new_intervals: &Receiver<Duration>, updates: &Sender<Update>) {
    let mut source = Some(source);
    loop {
        match new_intervals.recv_timeout(interval) {
            Ok(other) => interval = other,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        let update = match source.take().map_or_else(Source::open, Ok) {
            Ok(mut open) => open.status().inspect(|_| source = Some(open)),
            Err(failure) => Err(failure),
        };
        if updates.send(update.map_err(|failure| failure.text)).is_err() {
            return;
        }
    }
}
