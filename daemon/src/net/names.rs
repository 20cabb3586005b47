//! Resolves host names on a separate thread, because the resolver may block and the event loop must not.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::mpsc::{channel, Receiver, Sender};
use std::sync::Arc;

use crate::wakeup::Wakeup;

/// A name, and its addresses or the resolver's error.
pub type Answer = (String, Result<Vec<IpAddr>, String>);

/// The event loop's handle of the resolver thread. The thread ends when this is dropped.
#[derive(Debug)]
pub struct Names {
    ask: Sender<String>,
    answers: Receiver<Answer>,
    wakeup_fd: Arc<Wakeup>,
    /// The number of lookups in progress.
    in_progress: usize,
    /// Names that wait until those lookups have finished.
    queued: BTreeSet<String>,
}

impl Names {
    /// Starts the thread.
    pub fn new() -> io::Result<Names> {
        let (ask, asked) = channel::<String>();
        let (answer, answers) = channel();
        let wakeup_fd = Arc::new(Wakeup::new()?);
        let notify = Arc::clone(&wakeup_fd);
        std::thread::Builder::new().name("names".to_owned()).spawn(move || {
            while let Ok(name) = asked.recv() {
                let found = look_up(&name);
                if answer.send((name, found)).is_err() {
                    return;
                }
                notify.signal();
            }
        })?;
        Ok(Names { ask, answers, wakeup_fd, in_progress: 0, queued: BTreeSet::new() })
    }

    /// Requests lookups. While earlier ones are in progress, the names are queued without duplicates.
    pub fn ask<'a>(&mut self, names: impl Iterator<Item = &'a str>) {
        self.queued.extend(names.map(str::to_owned));
        self.start_queued();
    }

    fn start_queued(&mut self) {
        if self.in_progress == 0 {
            let names = std::mem::take(&mut self.queued).into_iter();
            self.in_progress = names.filter(|name| self.ask.send(name.clone()).is_ok()).count();
        }
    }

    /// Takes the results of the finished lookups.
    pub fn take(&mut self) -> BTreeMap<String, Result<Vec<IpAddr>, String>> {
        self.wakeup_fd.reset();
        let answers: Vec<Answer> = self.answers.try_iter().collect();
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
        names.ask(["no such name"].into_iter());
        // As if a reload had added a name while the first lookup runs.
        names.ask(["localhost"].into_iter());
        let mut answers = BTreeMap::new();
        while answers.len() < 2 {
            let mut fds = [PollFd::new(names.as_fd(), PollFlags::POLLIN)];
            assert_eq!(poll(&mut fds, PollTimeout::from(30_000u16)), Ok(1), "an answer must wake the event loop");
            answers.extend(names.take());
        }
        assert!(answers["localhost"].as_ref().is_ok_and(|found| found.iter().all(IpAddr::is_loopback)));
        assert!(answers["no such name"].is_err());
    }
}
