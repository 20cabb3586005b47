//! Starts the sentinel, keeps it informed, and reports its loss.

use evensong_core::input::Input;
use evensong_core::output::LogLevel;
use nix::sys::epoll::{EpollEvent, EpollFlags};

use super::{EventLoop, Surroundings, TOKEN_SENTINEL};
use crate::stats;

const CONSEQUENCE: &str = "Other nodes will notice a crash of this daemon only after the failure timeout";

impl<S: Surroundings> EventLoop<S> {
    /// Starts the sentinel for a new transport. This waits for the disk, which delays no other node yet.
    pub(super) fn start_sentinel(&mut self) {
        if self.sentinel.is_some() || self.network.is_none() {
            return;
        }
        let started = self.around.start_sentinel(self.node.id().0).and_then(|sentinel| {
            self.epoll.add(&sentinel, EpollEvent::new(EpollFlags::EPOLLONESHOT, TOKEN_SENTINEL))?;
            Ok(sentinel)
        });
        match started {
            Ok(sentinel) => self.sentinel = Some(sentinel),
            Err(error) => self.around.log(
                LogLevel::Warning,
                "MAIN",
                &format!("Cannot start the sentinel: {error}. {CONSEQUENCE}"),
            ),
        }
        self.outputs.health.lacks_sentinel = self.sentinel.is_none();
        self.node.handle(Input::Map(vec![stats::sentinel(self.sentinel.is_some())]), self.now().core);
    }

    /// The transport's key or addresses may have changed.
    pub(super) fn outdate_sentinel(&mut self) {
        if let Some(sentinel) = &mut self.sentinel {
            sentinel.transport_changed();
        }
    }

    /// Passes on what has changed, and reaps a sentinel that has ended.
    pub(super) fn tend_sentinel(&mut self) {
        let orders = self.outputs.effects.sentinel.take();
        let Some(sentinel) = &mut self.sentinel else { return };
        if let Some(orders) = orders {
            sentinel.set_orders(*orders);
        }
        sentinel.brief(self.network.as_ref().map(|network| &*network.net));
        if let Some(status) = sentinel.reap() {
            (self.sentinel, self.outputs.health.lacks_sentinel) = (None, true);
            let text = format!("The sentinel has ended ({status}). {CONSEQUENCE}; restart the daemon to replace it");
            self.around.log(LogLevel::Warning, "MAIN", &text);
            self.input(Input::Map(vec![stats::sentinel(false)]));
            self.ipc.clients.flush();
        }
    }
}
