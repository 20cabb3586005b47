//! The timeouts of fast membership, evensong's failure detection (see `docs/concepts/FAILOVER.md`).

use super::TotemOptions;
use crate::time::Span;
pub use crate::wire::commit::FAILURE_TIMEOUT_MS;

/// `token_coefficient` does not raise the default timeout above this, so that a large cluster recovers before a
/// watchdog of 60 s expires.
const COEFFICIENT_CAP_MS: u32 = 30_000;

/// The time after which the arbiter, corosync-qnetd, drops a silent client.
const ARBITER_TIMEOUT: Span = Span::from_millis(12_000);

/// One node's timeouts. A ring uses the highest `timeout` and the highest `stall_limit` among its members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailureConfig {
    /// The failure timeout: the time from the last contact with a member to its removal.
    pub timeout: Span,
    /// The time after which a hung daemon on a running machine is removed. It also limits any single period in which
    /// the ring cannot deliver.
    pub stall_limit: Span,
    /// `totem.token` without the coefficient.
    pub token: Span,
    /// `evensong.stall_budget_ms`: the total time for which one member may keep the ring from delivering before it is
    /// removed. By default there is no such limit.
    pub stall_budget: Option<Span>,
    /// `knet_ping_interval` and `knet_pong_count`, which say how long libknet takes to bring a link up.
    pub link_up: (Span, u64),
    /// The options from which the timeouts follow, beside the number of nodes.
    pub settings: [Option<u32>; 5],
}

impl FailureConfig {
    /// `classic_ms` is how long corosync takes to remove a silent node, and `unscaled_ms` is that time without
    /// `token_coefficient`. `token_ms` is `totem.token`, also without the coefficient, and `scaled_ms` with it.
    pub(super) fn derive(
        options: &TotemOptions,
        classic_ms: u32,
        unscaled_ms: u32,
        [token_ms, scaled_ms]: [u32; 2],
    ) -> FailureConfig {
        let default = classic_ms.min(unscaled_ms.max(COEFFICIENT_CAP_MS));
        let ms = |ms: u32| Span::from_millis(ms.max(*FAILURE_TIMEOUT_MS.start()).into());
        let timeout = ms(options.failure_timeout.filter(|ms| *ms != 0).unwrap_or(default));
        let stall_budget = options.stall_budget.filter(|ms| *ms != 0).map(|ms| Span::from_millis(ms.into()));
        let token = Span::from_millis(token_ms.into());
        let pongs = options.knet_pong_count.filter(|count| *count != 0).unwrap_or(2);
        let interval = options.knet_ping_interval.filter(|ms| *ms != 0).unwrap_or(scaled_ms / pongs / 2);
        let link_up = (Span::from_millis(interval.max(1).into()), pongs.into());
        let settings = [
            options.token,
            options.token_coefficient,
            options.consensus,
            options.heartbeat_failures_allowed,
            options.failure_timeout,
        ];
        FailureConfig { timeout, stall_limit: ms(default).max(timeout), token, stall_budget, link_up, settings }
    }

    /// The default of `evensong.fail_recv_timeout_ms`. A node that loses only data gets about as long as one that is
    /// cut off altogether, and at least the `token` timeout. As for the failure timeout, the coefficient has a cap.
    pub(super) fn fail_recv_time(self, token: Span) -> Span {
        token.min(self.token.max(Span::from_millis(COEFFICIENT_CAP_MS.into()))).max(self.timeout / 8 * 7)
    }

    /// Adapts the failure timeout to a quorum device. When a node falls silent, a new ring forms after the failure
    /// timeout, and then waits for the device for up to `sync_timeout_ms`. That wait must not end before corosync-qnetd
    /// has dropped the silent node. So the failure timeout is raised until it and `sync_timeout_ms` add up to
    /// `ARBITER_TIMEOUT`. It is not raised above `stall_limit`, which by default is the time that corosync takes to
    /// remove a node.
    pub fn with_device(self, sync_timeout_ms: u32) -> FailureConfig {
        let needed = ARBITER_TIMEOUT - Span::from_millis(sync_timeout_ms.into());
        FailureConfig { timeout: self.timeout.max(needed.min(self.stall_limit)), ..self }
    }
}

#[cfg(test)]
mod tests {
    use crate::config::{TotemConfig, TotemOptions};

    /// The failure timeout and the stall limit, in milliseconds.
    fn ms(options: TotemOptions, nodes: usize) -> Option<[u64; 2]> {
        let failure = TotemConfig::derive(&options, nodes).failure?;
        Some([failure.timeout, failure.stall_limit].map(|span| span.0 / 1_000_000))
    }

    #[test]
    fn the_default_is_token_plus_consensus_and_only_the_coefficient_is_capped() {
        let default = TotemOptions::default();
        assert_eq!([3, 16, 128].map(|nodes| ms(default, nodes)), [8030, 26_620, 30_000].map(|ms| Some([ms; 2])));
        assert_eq!(ms(TotemOptions { token: Some(20_000), ..default }, 128), Some([44_000; 2]));
        assert_eq!(ms(TotemOptions { token: Some(100), ..default }, 2), Some([500; 2]));
    }

    #[test]
    fn the_wait_for_a_missing_frame_follows_the_failure_timeout_and_has_the_same_cap() {
        let wait = |token, nodes| {
            TotemConfig::derive(&TotemOptions { token, ..TotemOptions::default() }, nodes).fail_recv_time.as_millis()
        };
        assert_eq!([wait(None, 3), wait(None, 128), wait(Some(40_000), 128)], [7026, 30_000, 77_000]);
    }

    /// The failure timeout and the device's `sync_timeout` must add up to at least 12 s. But the failure timeout is not
    /// raised above 6.6 s, the time that corosync takes to remove one of two nodes.
    #[test]
    fn a_quorum_device_gets_time_for_its_arbiter_but_no_more_than_with_corosync() {
        let options = TotemOptions { failure_timeout: Some(1000), ..TotemOptions::default() };
        let failure = TotemConfig::derive(&options, 2).failure.expect("fast membership is on");
        assert_eq!([30_000, 10_000, 5000].map(|ms| failure.with_device(ms).timeout.as_millis()), [1000, 2000, 6600]);
    }

    #[test]
    fn there_is_no_stall_budget_unless_it_is_set() {
        let budget = |stall_budget| {
            let options = TotemOptions { stall_budget, ..TotemOptions::default() };
            TotemConfig::derive(&options, 2).failure?.stall_budget.map(|budget| budget.as_millis())
        };
        assert_eq!([None, Some(0), Some(20_000)].map(budget), [None, None, Some(20_000)]);
    }

    #[test]
    fn the_setting_never_shortens_the_stall_limit() {
        let set = |ms| TotemOptions { failure_timeout: Some(ms), ..TotemOptions::default() };
        assert_eq!([1000, 60_000].map(|timeout| ms(set(timeout), 3)), [Some([1000, 8030]), Some([60_000; 2])]);
        assert_eq!(ms(TotemOptions { fast_membership: Some(false), ..set(1000) }, 3), None);
    }
}
