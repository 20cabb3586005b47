//! Counters of the IPC server and of each connection.

use evensong_proto::Service;

/// Counters over all connections. Except for `active` and `closed`, they are totals since the daemon started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Open connections.
    pub active: u64,
    /// Connections accepted.
    pub connected: u64,
    /// Connections ended since the statistics were last cleared.
    pub closed: u64,
    /// Requests executed.
    pub requests: u64,
    /// Replies sent.
    pub responses: u64,
    /// Events delivered.
    pub events: u64,
    /// Times that a sender came under backpressure.
    pub blocked: u64,
    /// Clients disconnected for not reading.
    pub closed_slow: u64,
    /// Clients disconnected for invalid requests.
    pub closed_invalid: u64,
}

/// Counters of one connection since the statistics were last cleared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Requests executed.
    pub requests: u64,
    /// Replies sent.
    pub responses: u64,
    /// Events delivered.
    pub events: u64,
    /// Events that went through the backlog.
    pub backlogged: u64,
    /// Times that the client came under backpressure.
    pub blocked: u64,
}

/// A snapshot of one connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientStats {
    /// The service that the client uses.
    pub service: Service,
    /// Its process id according to the kernel.
    pub pid: i32,
    /// Whose client library it uses.
    pub library: &'static str,
    /// Events in its backlog.
    pub queued: usize,
    /// Whether its messages are under backpressure.
    pub blocked: bool,
    /// Its counters.
    pub counters: Counters,
}
