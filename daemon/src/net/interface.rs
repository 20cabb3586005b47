//! Finds the interfaces that have this node's addresses, without waiting for the kernel.
//!
//! Listing interfaces needs the kernel's RTNL lock, which the reset of a network card or the deletion of many
//! interfaces holds for seconds. The event loop therefore keeps a copy of the kernel's tables of interfaces and
//! addresses, and applies netlink notifications to it. If notifications are lost, a thread lists the interfaces again.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::mpsc::{channel, Receiver, RecvTimeoutError, Sender};
use std::sync::Arc;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};

use crate::failures::Operation;
use crate::log;
use crate::sys::netlink::{self, Address, LinkState, Subscription, Update};
use crate::wakeup::Wakeup;

/// The maximum number of notifications read in one loop iteration.
const READS_MAX: usize = 256;
/// Time between two attempts to list the interfaces. It is also the polling interval without a subscription.
const RETRY: Duration = Duration::from_millis(200);

/// The tables, and the subscription to their changes unless the daemon runs under restrictions that forbid one.
type Listing = (Table, Option<Subscription>);

/// A copy of the kernel's tables.
#[derive(Debug, Default)]
struct Table {
    /// The network interfaces by index. netlink calls them links; they are not knet links.
    links: BTreeMap<u32, LinkState>,
    addresses: BTreeSet<Address>,
}

impl Table {
    /// Lists the interfaces and addresses, which may block.
    fn load() -> nix::Result<Listing> {
        // Subscribed first, so that no change is missed. Applying one that the tables already show does no harm.
        let (subscription, mut table) = (Subscription::new().ok(), Table::default());
        netlink::tables()?.into_iter().for_each(|update| table.apply(update));
        Ok((table, subscription))
    }

    fn apply(&mut self, update: Update) {
        match update {
            Update::Link(index, Some(state)) => _ = self.links.insert(index, state),
            Update::Link(index, None) => _ = self.links.remove(&index),
            Update::Address(address, true) => _ = self.addresses.insert(address),
            Update::Address(address, false) => _ = self.addresses.remove(&address),
        }
    }

    /// An interface that is up and has `ip`.
    fn find(&self, ip: IpAddr) -> Option<(u32, LinkState)> {
        // All of 127.0.0.0/8 is local, though only one address is listed.
        let is_loopback = |ip: IpAddr| ip.is_ipv4() && ip.is_loopback();
        let first = if is_loopback(ip) { IpAddr::from([127, 0, 0, 0]) } else { ip };
        let from_first = self.addresses.range(Address { ip: first, index: 0, network: None }..);
        from_first
            .take_while(|found| found.ip == ip || (is_loopback(found.ip) && is_loopback(ip)))
            .filter_map(|found| Some((found.index, *self.links.get(&found.index)?)))
            .find(|(_, link)| link.up)
    }
}

/// The host's interfaces. The descriptor is readable when [`Interfaces::update`] has work.
#[derive(Debug)]
pub struct Interfaces {
    /// An error until the first listing has succeeded.
    table: nix::Result<Table>,
    /// `None` while a new listing from the thread is awaited. If the daemon is not allowed to subscribe, each listing
    /// leads to a request for the next, so the thread polls.
    subscription: Option<Subscription>,
    /// The addresses that [`Interfaces::find`] was asked for.
    watched: BTreeSet<IpAddr>,
    epoll: Epoll,
    requests: Sender<()>,
    listings: Receiver<Listing>,
    wakeup: Arc<Wakeup>,
}

impl Interfaces {
    /// Lists the interfaces once, which may block; a transport does so before it has peers.
    pub fn new() -> io::Result<Interfaces> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        let wakeup = Arc::new(Wakeup::new()?);
        epoll.add(&*wakeup, EpollEvent::new(EpollFlags::EPOLLIN, 0))?;
        let ((requests, requested), (results, listings)) = (channel(), channel());
        let notify = Arc::clone(&wakeup);
        let list = move || list_on_request(&requested, &results, &notify);
        std::thread::Builder::new().name("interfaces".to_owned()).spawn(list)?;
        let (table, subscription) = match Table::load() {
            Ok((table, subscription)) => (Ok(table), subscription),
            Err(error) => (Err(error), None),
        };
        let mut interfaces =
            Interfaces { table, subscription: None, watched: BTreeSet::new(), epoll, requests, listings, wakeup };
        interfaces.follow(subscription);
        Ok(interfaces)
    }

    /// The index of an interface that is up and has `ip`. An error means that the interfaces could not be listed, not
    /// that the address is missing.
    pub fn find(&mut self, ip: IpAddr) -> nix::Result<Option<u32>> {
        self.watched.insert(ip);
        Ok(self.table.as_ref().map_err(|error| *error)?.find(ip).map(|(index, _)| index))
    }

    /// Applies a new listing from the thread, if there is one, and a bounded number of notifications. Returns true if
    /// an address that was looked up has changed or was announced again, or if the state or MTU of its interface has
    /// changed. Also returns true when a listing arrives after the initial one had failed.
    pub fn update(&mut self) -> bool {
        self.wakeup.reset();
        let mut changed = false;
        if let Ok((table, subscription)) = self.listings.try_recv() {
            changed = self.table.as_ref().map_or(true, |old| self.watched_in(old) != self.watched_in(&table));
            self.table = Ok(table);
            self.follow(subscription);
        }
        for update in self.read() {
            let Ok(table) = &mut self.table else { break };
            let before: Vec<_> = self.watched.iter().map(|ip| table.find(*ip)).collect();
            table.apply(update);
            changed |= !self.watched.iter().map(|ip| table.find(*ip)).eq(before);
            // An IPv6 address is announced again when duplicate address detection ends, and can be bound only then.
            changed |= matches!(update, Update::Address(address, _) if self.watched.contains(&address.ip));
        }
        changed
    }

    fn watched_in(&self, table: &Table) -> Vec<Option<(u32, LinkState)>> {
        self.watched.iter().map(|ip| table.find(*ip)).collect()
    }

    fn read(&mut self) -> Vec<Update> {
        let mut updates = Vec::new();
        let Some(subscription) = &mut self.subscription else { return updates };
        match (0..READS_MAX).try_for_each(|_| subscription.read(&mut updates)) {
            Ok(()) | Err(Errno::EAGAIN) => {}
            // Whatever the error is, notifications may be lost, and a new listing makes up for them.
            Err(_) => self.follow(None),
        }
        updates
    }

    /// Replaces the subscription. Without a usable one, asks the thread to list the interfaces and subscribe again.
    fn follow(&mut self, subscription: Option<Subscription>) {
        let event = EpollEvent::new(EpollFlags::EPOLLIN, 0);
        self.subscription = subscription.filter(|subscription| self.epoll.add(subscription, event).is_ok());
        if self.subscription.is_none() {
            // The thread runs as long as this sender exists.
            let _sent = self.requests.send(());
        }
    }
}

impl AsFd for Interfaces {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.epoll.0.as_fd()
    }
}

/// The thread. It ends when its [`Interfaces`] is dropped.
fn list_on_request(requests: &Receiver<()>, results: &Sender<Listing>, wakeup: &Wakeup) {
    while requests.recv().is_ok() {
        let listing = loop {
            match log::ok_or_report(Operation::Interfaces, Table::load()) {
                Some(listing) => break listing,
                None if requests.recv_timeout(RETRY) == Err(RecvTimeoutError::Disconnected) => return,
                None => {}
            }
        };
        if listing.1.is_none() {
            // Without a subscription, the event loop requests the next listing at once, so this sleep sets the polling
            // interval.
            std::thread::sleep(RETRY);
        }
        if results.send(listing).is_err() {
            return;
        }
        wakeup.signal();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_is_found_and_foreign_addresses_are_not() {
        let mut interfaces = Interfaces::new().expect("any user may list interfaces");
        assert!(interfaces.find(IpAddr::from([127, 0, 0, 9])).is_ok_and(|index| index.is_some()));
        assert_eq!(interfaces.find(IpAddr::from([192, 0, 2, 77])), Ok(None));
    }

    #[test]
    fn an_address_exists_until_its_last_prefix_is_deleted() {
        let (ip, mut table) = (IpAddr::from([192, 0, 2, 1]), Table::default());
        let address = |prefix| Address { ip, index: 3, network: Some((prefix, [192, 0, 2, 1])) };
        let link = LinkState { up: true, running: true, mtu: 1500 };
        table.apply(Update::Link(3, Some(link)));
        table.apply(Update::Address(address(24), true));
        table.apply(Update::Address(address(32), true));
        table.apply(Update::Address(address(24), false));
        assert_eq!(table.find(ip), Some((3, link)));
        table.apply(Update::Link(3, Some(LinkState { up: false, ..link })));
        assert_eq!(table.find(ip), None);
        table.apply(Update::Link(3, Some(link)));
        table.apply(Update::Address(address(32), false));
        assert_eq!(table.find(ip), None);
    }
}
