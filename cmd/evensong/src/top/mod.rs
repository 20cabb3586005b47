//! The live screen. A thread asks the daemon, so that keys work also while that does not answer. The
//! terminal is as before whichever way this ends: by a key, a signal, a failure or a panic.

mod screen;

use std::io::IsTerminal;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::Arc;
use std::time::Duration;

use evensong_command::output::status::Picture;
use evensong_command::Failure;
use nix::errno::Errno;
use nix::poll::{poll, PollFd, PollFlags};
use nix::sys::signal::{raise, Signal};
use ratatui::crossterm::event::{self, Event, KeyEventKind};
use ratatui::DefaultTerminal;
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};

use crate::source::Source;
use screen::{Action, Screen};

/// How long signals may wait at most, in milliseconds.
const TURN: u8 = 100;
/// Signals that end it.
const ENDINGS: [i32; 4] = [SIGHUP, SIGINT, SIGQUIT, SIGTERM];

/// What the daemon said, or why it says nothing.
type News = Result<Picture, String>;

/// Shows it until the user has seen enough.
pub fn run(interval: Duration) -> Result<(), Failure> {
    if !(std::io::stdin().is_terminal() && std::io::stdout().is_terminal()) {
        return Err(Failure::new("evensong top needs a terminal; use evensong status instead"));
    }
    // Before the screen changes, so that a missing daemon is told as everywhere.
    let mut source = Source::open()?;
    let first = source.look()?;
    let broken = |error: std::io::Error| Failure::new(format!("Terminal error: {error}"));
    let ended = Arc::new(AtomicBool::new(false));
    for signal in ENDINGS {
        signal_hook::flag::register(signal, ended.clone()).map_err(broken)?;
    }
    let (intervals, wanted) = mpsc::channel();
    let (sender, news) = mpsc::channel();
    std::thread::spawn(move || ask(source, interval, &wanted, &sender));
    // Restores the terminal when something panics, too.
    let shown = ratatui::try_init().map_err(broken).and_then(|mut terminal| {
        show(&mut terminal, Screen::new(first, interval), &news, &intervals, &ended).map_err(broken)
    });
    ratatui::restore();
    shown
}

fn show(
    terminal: &mut DefaultTerminal,
    mut screen: Screen,
    news: &Receiver<News>,
    intervals: &Sender<Duration>,
    ended: &AtomicBool,
) -> std::io::Result<()> {
    while !ended.load(Ordering::Relaxed) {
        while let Ok(news) = news.try_recv() {
            screen.hear(news);
        }
        terminal.draw(|frame| screen.draw(frame))?;
        if !wait_for_keys()? {
            continue;
        }
        while event::poll(Duration::ZERO)? {
            // A change of size is seen by the next drawing.
            let Event::Key(key) = event::read()? else { continue };
            match screen.key(key).filter(|_| key.kind != KeyEventKind::Release) {
                Some(Action::End) => return Ok(()),
                Some(Action::Pause) => *terminal = pause()?,
                // The thread lives as long as this loop.
                Some(Action::Interval(interval)) => drop(intervals.send(interval)),
                None => {}
            }
        }
    }
    Ok(())
}

/// Stops as other programs do on Ctrl-Z, which is a key like others here, and begins with a new screen.
fn pause() -> std::io::Result<DefaultTerminal> {
    ratatui::restore();
    raise(Signal::SIGTSTP)?;
    ratatui::try_init()
}

/// Whether keys were typed within a turn. A terminal that is gone is an error: whoever reads on there is
/// told of its end again and again.
fn wait_for_keys() -> std::io::Result<bool> {
    let stdin = std::io::stdin();
    let mut terminal = [PollFd::new(stdin.as_fd(), PollFlags::POLLIN)];
    match poll(&mut terminal, TURN) {
        // A signal: the caller looks which.
        Err(Errno::EINTR) => return Ok(false),
        polled => polled?,
    };
    let seen = terminal[0].revents().unwrap_or(PollFlags::empty());
    if seen.intersects(PollFlags::POLLHUP | PollFlags::POLLERR | PollFlags::POLLNVAL) {
        return Err(std::io::Error::other("hangup"));
    }
    Ok(seen.contains(PollFlags::POLLIN))
}

/// Asks the daemon again and again, and looks for it when it is gone, until nobody listens.
fn ask(source: Source, mut interval: Duration, wanted: &Receiver<Duration>, news: &Sender<News>) {
    let mut source = Some(source);
    loop {
        match wanted.recv_timeout(interval) {
            Ok(other) => interval = other,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        let looked = match source.take().map_or_else(Source::open, Ok) {
            Ok(mut open) => open.look().inspect(|_| source = Some(open)),
            Err(failure) => Err(failure),
        };
        if news.send(looked.map_err(|failure| failure.text)).is_err() {
            return;
        }
    }
}
