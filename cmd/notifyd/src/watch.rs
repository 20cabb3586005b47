//! Tracks the daemon's cmap keys and quorum state, and turns their changes into events.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::os::fd::AsFd;
use std::time::Duration;

use evensong_command::{code_name, Failure, Maps, Service, Session};
use evensong_proto::control::{ControlAnswer, ControlEvent};
use evensong_proto::{cfg, cmap, quorum, Status};
use nix::poll::{poll, PollFd, PollFlags, PollTimeout};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};

use crate::event::{self, Event, Local};

/// `CMAP_TRACK_*`.
const DELETE: u32 = 1;
const MODIFY: u32 = 2;
const ADD: u32 = 4;
const PREFIX: u32 = 8;
/// `CS_TRACK_CHANGES`.
const CHANGES: u32 = 2;
/// The signals that cause a clean exit.
const EXIT_SIGNALS: [Signal; 3] = [Signal::SIGINT, Signal::SIGQUIT, Signal::SIGTERM];

/// Connections to the daemon.
pub struct Watch {
    config: Maps,
    statistics: Maps,
    quorum: Session,
    signals: SignalFd,
    /// Whether node addresses are resolved to host names.
    names: bool,
    quorate: bool,
    /// The id (`mark`) of the tracker on each link's `connected` key.
    links: BTreeMap<String, u64>,
    /// The highest tracker id so far. Ids 1 to 3 belong to the prefix trackers that `begin` adds.
    last_tracker: u64,
    local: Option<Local>,
}

impl Watch {
    /// Connects and starts tracking. The exit signals are blocked from here on, and read from a signalfd.
    pub fn begin(names: bool) -> Result<Watch, Failure> {
        let signals: SigSet = EXIT_SIGNALS.into_iter().collect();
        let no_signals = |error| Failure::new(format!("Could not wait for signals: {error}"));
        signals.thread_block().map_err(no_signals)?;
        let signals = SignalFd::with_flags(&signals, SfdFlags::SFD_CLOEXEC).map_err(no_signals)?;
        let no_map = |error: Status| {
            Failure::connect(&format!("Failed to initialize the cmap API. Error {}", error.code()), error)
        };
        let (config, statistics) = (Maps::config().map_err(no_map)?, Maps::statistics().map_err(no_map)?);
        track(&config, "runtime.members.", ADD | MODIFY | PREFIX, 1)?;
        track(&statistics, "stats.ipcs.", ADD | DELETE | PREFIX, 2)?;
        track(&statistics, "stats.knet.", ADD | DELETE | PREFIX, 3)?;
        let no_quorum = |error| Failure::connect("Could not connect to corosync(quorum)", error);
        let quorum = Session::open(Service::Quorum).map_err(no_quorum)?;
        quorum
            .ask(quorum::Request::TrackStart { flags: CHANGES })
            .map_err(|error| Failure::new(format!("Could not start tracking: {}", code_name(error))))?;
        let (links, last_tracker, local, quorate) = (BTreeMap::new(), 3, None, false);
        let mut watch = Watch { config, statistics, quorum, signals, names, quorate, links, last_tracker, local };
        let no_links =
            |error: Status| Failure::new(format!("Failed to initialize knet stats iterator. Error {}", error.code()));
        for (key, _) in watch.statistics.all("stats.knet.").map_err(no_links)? {
            watch.follow_link(&key)?;
        }
        Ok(watch)
    }

    /// Passes each event to `publish` until an exit signal arrives. Losing the daemon is an error.
    pub fn run(&mut self, mut publish: impl FnMut((&Event, &Local))) -> Result<(), Failure> {
        loop {
            // Read one event from each connection in turn, so that a busy one cannot starve the others.
            let next = [
                (self.quorum.event(Duration::ZERO), "quorum"),
                (self.config.session().event(Duration::ZERO), "cmap"),
                (self.statistics.session().event(Duration::ZERO), "cmap"),
            ];
            let mut quiet = true;
            for (event, what) in next {
                let lost =
                    |error: Status| Failure::new(format!("Could not dispatch {what} events. Error {}", error.code()));
                let Some(event) = event.map_err(lost)? else { continue };
                quiet = false;
                if let Some(event) = self.read(event)? {
                    publish((&event, self.local()?));
                }
            }
            if self.wait(quiet) {
                return Ok(());
            }
        }
    }

    /// Returns whether an exit signal has arrived. If `quiet` is true, it first blocks until there is an event or a
    /// signal.
    fn wait(&self, quiet: bool) -> bool {
        let sessions = [&self.quorum, self.config.session(), self.statistics.session()].map(AsFd::as_fd);
        let mut fds: Vec<PollFd<'_>> = std::iter::once(self.signals.as_fd())
            .chain(sessions)
            .map(|fd| PollFd::new(fd, PollFlags::POLLIN))
            .collect();
        // After an interrupted poll, the caller's loop simply runs again.
        let _count = poll(&mut fds, if quiet { PollTimeout::NONE } else { PollTimeout::ZERO });
        fds[0].any() == Some(true)
    }

    fn read(&mut self, event: ControlEvent) -> Result<Option<Event>, Failure> {
        match event {
            ControlEvent::Quorum(quorum::Event::Quorum { quorate, .. }) => {
                let changed = std::mem::replace(&mut self.quorate, quorate) != quorate;
                Ok(changed.then_some(Event::Quorum { quorate }))
            }
            ControlEvent::Cmap(cmap::Event::Changed { event, key, old, new, .. }) => {
                if let Some(node) = event::member(&key) {
                    let state = new.as_ref().and_then(|value| value.as_text()).unwrap_or_default();
                    return Ok(self.member(node, state));
                }
                if let Some((node, link)) = event::link(&key) {
                    return self.link(&key, node, link, event, new.and_then(|value| value.as_u64()));
                }
                Ok(new.or(old).and_then(|value| event::client(&key, &value, event == ADD)))
            }
            _ => Ok(None),
        }
    }

    fn member(&self, node: u32, state: &str) -> Option<Event> {
        let shown = self.config.text(&format!("runtime.members.{node}.ip")).ok()??;
        let ip = event::address(&shown)?.to_owned();
        let looked_up = ip.parse::<IpAddr>().ok().filter(|_| self.names).map(|ip| dns_lookup::lookup_addr(&ip));
        let name = looked_up.and_then(Result::ok).unwrap_or_else(|| ip.clone());
        Some(Event::Member { name, node, ip, state: state.to_owned() })
    }

    /// Handles the creation, deletion or change of a link's `connected` key. Creation and deletion only start and
    /// stop the tracking of the key, whereas a change returns an `Event::Link`. `now` is the key's new value.
    fn link(
        &mut self,
        key: &str,
        node: u32,
        link: u32,
        event: u32,
        now: Option<u64>,
    ) -> Result<Option<Event>, Failure> {
        match event {
            ADD => self.follow_link(key)?,
            DELETE => {
                if let Some(mark) = self.links.remove(key) {
                    // The key no longer exists, so it does not matter if this fails.
                    let _ignored = self.statistics.session().ask(cmap::Request::TrackDelete { mark });
                }
            }
            _ => return Ok(now.map(|connected| Event::Link { node, link, connected: connected != 0 })),
        }
        Ok(None)
    }

    /// Tracks `key` if it is a link's `connected` key. The other keys of a link are not tracked, because they are
    /// counters that change constantly.
    fn follow_link(&mut self, key: &str) -> Result<(), Failure> {
        if event::link(key).is_some() && !self.links.contains_key(key) {
            self.last_tracker += 1;
            track(&self.statistics, key, MODIFY, self.last_tracker)?;
            self.links.insert(key.to_owned(), self.last_tracker);
        }
        Ok(())
    }

    /// The local node. As in corosync, it is looked up only when the first event needs it.
    fn local(&mut self) -> Result<&Local, Failure> {
        let local = match self.local.take() {
            Some(local) => local,
            None => local()?,
        };
        Ok(self.local.insert(local))
    }
}

fn local() -> Result<Local, Failure> {
    let session = Session::open(Service::Cfg).map_err(|error| {
        Failure::connect(&format!("Failed to initialize the cfg API. Error {}", error.code()), error)
    })?;
    Ok(match session.ask(cfg::Request::LocalGet) {
        Ok(Some(ControlAnswer::Cfg(cfg::Answer::Node { node }))) => {
            let name = nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned();
            Local { name, node: node.0 }
        }
        _ => Local { name: "localhost".to_owned(), node: 0 },
    })
}

fn track(maps: &Maps, key: &str, events: u32, mark: u64) -> Result<(), Failure> {
    let failed = |error: Status| Failure::new(format!("Failed to track the {key} key. Error {}", error.code()));
    maps.session().ask(cmap::Request::TrackAdd { key: key.to_owned(), events, mark }).map(|_| ()).map_err(failed)
}
