//! Starts and updates the sentinel, the child process that notifies the other nodes if this daemon crashes or stalls.
//! If the sentinel exits, the daemon logs a warning.

use evensong_core::input::Input;
use evensong_core::output::LogLevel;
use nix::sys::epoll::EpollFlags;

use super::key::Key;
use super::{Environment, EventLoop};
use crate::stats;

const CONSEQUENCE: &str = "Other nodes will notice a crash of this daemon only after the failure timeout";

impl<S: Environment> EventLoop<S> {
    /// Starts the sentinel for a new transport. This may block on the disk, which is harmless because the node has no
    /// peers in its ring yet.
    pub(super) fn start_sentinel(&mut self) {
        if self.sentinel.is_some() || self.network.is_none() {
            return;
        }
        let started = self.env.start_sentinel(self.node.id().0).and_then(|sentinel| {
            self.epoll.add(&sentinel, Key::Sentinel.event(EpollFlags::EPOLLONESHOT))?;
            Ok(sentinel)
        });
        match started {
            Ok(sentinel) => self.sentinel = Some(sentinel),
            Err(error) => {
                self.env.log(LogLevel::Warning, "MAIN", &format!("Cannot start the sentinel: {error}. {CONSEQUENCE}"))
            }
        }
        self.outputs.health.with(|health| health.lacks_sentinel = self.sentinel.is_none());
        self.node.handle(Input::Map(vec![stats::sentinel(self.sentinel.is_some())]), self.now().core);
    }

    /// Marks the sentinel's datagrams as outdated, because the transport's key or addresses may have changed.
    pub(super) fn outdate_sentinel(&mut self) {
        if let Some(sentinel) = &mut self.sentinel {
            sentinel.transport_changed();
        }
    }

    pub(super) fn on_sentinel_hangup(&mut self) {
        if let Some(sentinel) = &mut self.sentinel {
            sentinel.on_hangup();
        }
    }

    /// Sends the sentinel any changes, and reaps it if it has exited.
    pub(super) fn update_sentinel(&mut self) {
        let orders = self.outputs.effects.sentinel.take();
        let Some(sentinel) = &mut self.sentinel else { return };
        if let Some(orders) = orders {
            sentinel.set_orders(*orders);
        }
        sentinel.brief(self.network.as_ref().map(|network| &*network.net));
        if let Some(status) = sentinel.reap() {
            self.sentinel = None;
            self.outputs.health.with(|health| health.lacks_sentinel = true);
            let text = format!("The sentinel has ended ({status}). {CONSEQUENCE}; restart the daemon to replace it");
            self.env.log(LogLevel::Warning, "MAIN", &text);
            self.input(Input::Map(vec![stats::sentinel(false)]));
            self.ipc.clients.flush();
        }
    }
}
