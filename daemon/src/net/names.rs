//! Resolves host names on a separate thread, because the resolver may block and the event loop must not.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::mpsc::{channel, Receiver, Sender};
use std::sync::Arc;
use std::time::Duration;

use crate::wakeup::Wakeup;

/// How often the names of [`Occasion::Retry`] are looked up.
pub const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Why a name is looked up. A later variant lets the answer change more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Occasion {
    /// The name has no address, or its link has never worked.
    Retry,
    /// The daemon has started, or an operator has requested a reload.
    Load,
}

/// The result of one lookup.
#[derive(Debug)]
pub struct Answer {
    pub occasion: Occasion,
    /// The name's addresses, or the resolver's error.
    pub found: Result<Vec<IpAddr>, String>,
}

/// The answers by name.
pub type Answers = BTreeMap<String, Answer>;

/// The event loop's handle of the resolver thread. The thread ends when this is dropped.
#[derive(Debug)]
pub struct Names {
    ask: Sender<(String, Occasion)>,
    answers: Receiver<(String, Answer)>,
    wakeup_fd: Arc<Wakeup>,
    /// The number of lookups in progress.
    in_progress: usize,
    /// Names that wait until those lookups have finished.
    queued: BTreeMap<String, Occasion>,
}

impl Names {
    /// Starts the thread.
    pub fn new() -> io::Result<Names> {
        let (ask, asked) = channel::<(String, Occasion)>();
        let (answer, answers) = channel();
        let wakeup_fd = Arc::new(Wakeup::new()?);
        let notify = Arc::clone(&wakeup_fd);
        std::thread::Builder::new().name("names".to_owned()).spawn(move || {
            while let Ok((name, occasion)) = asked.recv() {
                let found = look_up(&name);
                if answer.send((name, Answer { occasion, found })).is_err() {
                    return;
                }
                notify.signal();
            }
        })?;
        Ok(Names { ask, answers, wakeup_fd, in_progress: 0, queued: BTreeMap::new() })
    }

    /// Requests lookups. While earlier ones are in progress, the names are queued without duplicates.
    pub fn ask<'a>(&mut self, names: impl Iterator<Item = &'a str>, occasion: Occasion) {
        for name in names {
            let queued = self.queued.entry(name.to_owned()).or_insert(occasion);
            *queued = occasion.max(*queued);
        }
        self.start_queued();
    }

    fn start_queued(&mut self) {
        if self.in_progress == 0 {
            let names = std::mem::take(&mut self.queued).into_iter();
            self.in_progress = names.filter(|name| self.ask.send(name.clone()).is_ok()).count();
        }
    }

    /// Takes the results of the finished lookups.
    pub fn take(&mut self) -> Answers {
        self.wakeup_fd.reset();
        let answers: Vec<(String, Answer)> = self.answers.try_iter().collect();
        self.in_progress = self.in_progress.saturating_sub(answers.len());
        self.start_queued();
        answers.into_iter().collect()
    }
}

fn look_up(name: &str) -> Result<Vec<IpAddr>, String> {
    match (name, 0u16).to_socket_addrs() {
        Ok(found) => Ok(found.map(|address| address.ip()).collect()),
        Err(error) => Err(error.to_string()),
    }
}

impl AsFd for Names {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.wakeup_fd.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::poll::{poll, PollFd, PollFlags, PollTimeout};

    #[test]
    fn answers_wake_the_loop() {
        let mut names = Names::new().expect("a thread can be started");
        names.ask(["no such name"].into_iter(), Occasion::Retry);
        // As if a reload had added a name while the first lookup runs.
        names.ask(["localhost"].into_iter(), Occasion::Load);
        names.ask(["localhost"].into_iter(), Occasion::Retry);
        let mut answers = BTreeMap::new();
        while answers.len() < 2 {
            let mut fds = [PollFd::new(names.as_fd(), PollFlags::POLLIN)];
            assert_eq!(poll(&mut fds, PollTimeout::from(30_000u16)), Ok(1), "an answer must wake the event loop");
            answers.extend(names.take());
        }
        assert!(answers["localhost"].found.as_ref().is_ok_and(|found| found.iter().all(IpAddr::is_loopback)));
        assert_eq!(answers["localhost"].occasion, Occasion::Load);
        assert!(answers["no such name"].found.is_err());
    }
}
