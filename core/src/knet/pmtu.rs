//! Path MTU discovery for one link, without relying on ICMP. All sizes are those of IP packets.
//!
//! A search verifies the current MTU, then tries the MTU of the local route, and bisects if that fails. A probe counts
//! as lost only if a later ping was answered, so an outage or a long queue does not lower the MTU.

use crate::time::{Instant, Span};

/// The largest IP packet.
const IP_MAX: u32 = 65_535;
/// Tried before bisecting, as the most likely result.
const ETHERNET: u32 = 1500;
/// The number of lost probes after which a size counts as too large.
const ATTEMPTS: u32 = 4;
/// The number of lost probes after which even the minimum MTU counts as too large, which takes the link out of use.
const ATTEMPTS_AT_MINIMUM: u32 = 20;
/// Pause between searches on a link without a valid MTU.
const RETRY: Span = Span::from_millis(1000);

#[derive(Clone, Copy, Debug)]
struct Search {
    /// The largest size that arrived, or 0.
    good: u32,
    /// The smallest size that is known to be too large.
    bad: u32,
    /// The MTU of the local route; `IP_MAX` until the kernel reveals it by rejecting a larger probe.
    route: u32,
    /// Whether this is only a check that the current MTU still works, rather than a full search.
    verifying: bool,
    /// The size that is being probed.
    size: u32,
    /// The number of lost probes of that size.
    lost: u32,
    /// When the latest probe of that size was sent.
    sent: Option<Instant>,
}

impl Search {
    fn new(size: u32, verifying: bool) -> Search {
        Search { good: 0, bad: IP_MAX + 1, route: IP_MAX, verifying, size, lost: 0, sent: None }
    }
}

/// The MTU of a link and the search for it.
#[derive(Debug)]
pub(super) struct Pmtu {
    minimum: u32,
    mtu: u32,
    /// False if even the probes of the minimum MTU were lost, until a probe arrives again.
    valid: bool,
    measured: bool,
    /// The route's MTU, if the last search found a path MTU that is smaller.
    black_hole: Option<u32>,
    /// When the last full search ended. It is `None` until the first search ends, and from the request for a new search
    /// until a search ends.
    searched: Option<Instant>,
    search: Option<Search>,
}

impl Pmtu {
    pub fn new(ipv6: bool) -> Pmtu {
        let minimum = if ipv6 { 1280 } else { 576 };
        Pmtu { minimum, mtu: minimum, valid: true, measured: false, black_hole: None, searched: None, search: None }
    }

    /// The MTU in use. `fixed` is `knet_mtu`, which overrides discovery.
    pub fn mtu(&self, fixed: Option<u32>) -> u32 {
        fixed.map_or(self.mtu, |mtu| mtu.clamp(576, IP_MAX))
    }

    pub fn is_valid(&self) -> bool {
        self.valid
    }

    /// Whether the MTU is the result of a search rather than the provisional minimum.
    pub fn is_measured(&self) -> bool {
        self.measured
    }

    /// Whether probes of the MTU in use are being lost.
    pub fn is_in_doubt(&self) -> bool {
        self.search.is_some_and(|search| search.good == 0 && search.lost >= ATTEMPTS / 2)
    }

    /// Whether the latest probe only confirms the measured MTU at the start of a periodic search.
    pub fn is_routine(&self) -> bool {
        let is_first = |search: Search| !search.verifying && search.good == 0 && search.lost == 0;
        self.measured && self.searched.is_some() && self.search.is_some_and(is_first)
    }

    pub fn black_hole(&self) -> Option<u32> {
        self.black_hole
    }

    /// Requests a full search, and abandons any search that is under way.
    pub fn restart(&mut self) {
        (self.searched, self.search) = (None, None);
    }

    /// Requests a full search, unless one is under way.
    pub fn refresh(&mut self) {
        self.searched = None;
    }

    /// Requests a check that the current MTU still works, unless a search is under way.
    pub fn verify(&mut self) {
        self.search.get_or_insert(Search::new(self.mtu, true));
    }

    /// When to call [`Pmtu::advance`]. `answered` is the send time of the newest answered ping, and `wait` the time
    /// allowed for a probe's reply. Returns `None` while a probe is outstanding and no later ping has been answered.
    pub fn deadline(&self, interval: Span, answered: Option<Instant>, wait: Span) -> Option<Instant> {
        match (self.search, self.searched) {
            (Some(Search { sent: Some(sent), .. }), _) => (answered >= Some(sent)).then(|| sent.after(wait)),
            (None, Some(at)) => Some(at.after(if self.valid { interval.max(RETRY) } else { RETRY })),
            _ => Some(Instant(0)),
        }
    }

    /// Called at the deadline. Returns the size of the probe to send, or `None` if the search has ended.
    pub fn advance(&mut self, now: Instant) -> Option<u32> {
        let search = self.search.get_or_insert(Search::new(self.mtu, false));
        search.lost += u32::from(search.sent.is_some());
        if search.lost >= if search.size == self.minimum { ATTEMPTS_AT_MINIMUM } else { ATTEMPTS } {
            if search.good > 0 {
                // The size counts as too large. The cause may be that the path MTU has shrunk during the search, which
                // takes seconds, so the size that had worked is probed again.
                *search = Search { good: 0, bad: search.size, size: search.good, lost: 0, ..*search };
            } else {
                // No size is known to work, so the search falls back to the minimum, unless that has just failed. The
                // failed size is not recorded as too large, because the cause may be congestion.
                self.next_size(now);
            }
        }
        let search = self.search.as_mut()?;
        search.sent = Some(now);
        Some(search.size)
    }

    pub fn on_reply(&mut self, size: u32, now: Instant) {
        let Some(search) = self.search.as_mut().filter(|search| search.size == size) else { return };
        (search.good, self.valid) = (size, true);
        match search.verifying {
            true => self.search = None,
            false => self.next_size(now),
        }
    }

    /// Called when the kernel has rejected the last probe because it exceeds `route`, the MTU of the local route.
    pub fn too_big(&mut self, route: u32, now: Instant) {
        let Some(search) = self.search.as_mut().filter(|search| search.size > route) else { return };
        (search.route, search.bad) = (route, route + 1);
        search.good = search.good.min(route.max(self.minimum));
        self.next_size(now);
    }

    fn next_size(&mut self, now: Instant) {
        let Some(search @ Search { good, bad, route, .. }) = self.search.take() else { return };
        let size = if good == 0 && search.size == self.minimum {
            (self.valid, self.searched) = (false, Some(now));
            return;
        } else if good == 0 {
            (self.mtu, self.measured) = (self.minimum, false);
            self.minimum
        } else if good + 1 >= bad {
            (self.mtu, self.measured, self.searched) = (good, true, Some(now));
            self.black_hole = (good < route && route < IP_MAX).then_some(route);
            return;
        } else if route < bad {
            route
        } else if good < ETHERNET && ETHERNET < bad {
            ETHERNET
        } else if good == ETHERNET || (self.measured && good == self.mtu) {
            // `good` is probably the path MTU, so try one byte more. If that fails, no bisection is needed.
            good + 1
        } else {
            good.midpoint(bad)
        };
        self.search = Some(Search { size, lost: 0, sent: None, verifying: false, ..search });
    }
}
