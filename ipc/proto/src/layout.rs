//! Layout of the memory that a client and the daemon share, and of the socket handshake.
//!
//! All fields have fixed widths and offsets, the same for 32-bit and 64-bit clients, in host byte order (both ends run
//! on one machine). The memory is one sealed memfd: a control page, the request ring buffer, the event ring buffer, the
//! reply area, and the zero-copy area for the client's own large messages. Names with "loan" refer to that last area.
//! The control page has these 32-bit words:
//!
//! | offset | written by | word |
//! |---|---|---|
//! | 0 | daemon, once | magic, version, then offsets and sizes of the two ring buffers and the reply area |
//! | 32 | daemon, once | events: the size of the largest record that the client may hold |
//! | 64 | client | requests: tail |
//! | 128 | daemon | requests: head |
//! | 192 | both | requests: 1 = the daemon is not polling, so the client must wake it through the socket |
//! | 256 | both | requests: 1 = a client thread waits for free space (futex on the head) |
//! | 320 | daemon | events: tail |
//! | 384 | client | events: head |
//! | 388, 392 | client | events: start and end of the held record; see `ipc/shm/src/held.rs` |
//! | 448 | both | events: 1 = the socket is empty, so the daemon must send a byte for the next event |
//! | 452, 456 | both | events: counted and unsent wake-up bytes; see `ipc/shm/src/wakeup_bytes.rs` |
//! | 512 | daemon | reply: sequence number of the last answered request (futex) |
//! | 576 | client | reply: 1 = a client thread sleeps on the word above |
//! | 580 | client | sequence number of the last synchronous request; the daemon does not read it |
//! | 584 | client | 1 = a thread waits in a synchronous call, so the client may be unable to dispatch |
//! | 640 | daemon | flow control state: 1 = the daemon blocks this client's messages |
//! | 704 | daemon | 1 = connection closed by the daemon, see the log |
//! | 768 | both | events: 1 = the daemon waits for space; the client wakes it when half the event quota is free |
//! | 832 | client | CPU from which the client last woke the daemon, plus one; 0: unknown |
//! | 836 | | reserved |
//! | 896 | daemon | requests: the quota, in bytes of the ring buffer that the client should use; 0: all |
//! | 960 | client | events: 1 = the client dispatches without waiting for the socket |
//! | 1024 | daemon | events: 1 = the daemon has a backlog; 2 = the client must read before it sends |
//! | 1028 | daemon | requests: 1 = the client must not send messages, because a call waits or the daemon stops |
//! | 1088 | daemon | zero-copy: 1 = the daemon delivers the client's own messages by reference |
//! | 1092 | daemon | smallest message that the client may *offer* for reading in place; 0: no offers |
//! | 1152 | client | zero-copy: bitmap of the allocated units (several words) |
//! | 1216 | client | zero-copy: a counter that changes to wake a waiter when half of the units are free (futex) |
//! | 1220 | client | zero-copy: 1 = a client thread sleeps on the word above |
//! | 1280 | both | state of the offer (futex); see `ipc/shm/src/offer.rs` |
//! | 1284 | both | 1 = a client thread sleeps on the word above |
//! | 2048 | client | posted call: its number, kind and length, and its arguments; see `ipc/shm/src/call_slot.rs` |

/// First word of a handshake and of the control page ("evs1").
pub const MAGIC: u32 = 0x6576_7331;
/// Version of the handshake and the layout spoken by this build.
pub const VERSION: u32 = 1;

/// Name of the listening socket inside the run directory.
pub const SOCKET_NAME: &str = "ipc.sock";
/// Environment variable that names the run directory of an instance.
pub const RUN_DIR_ENV: &str = "EVENSONG_RUN_DIR";
/// Environment variable that names the directory of an `evensong sandbox`, which holds the run directory of each node.
pub const SANDBOX_ENV: &str = "EVENSONG_SANDBOX";
/// Run directory when the environment names none.
pub const DEFAULT_RUN_DIR: &str = "/run/evensong";

/// Size of the control page in bytes.
pub const CONTROL_SIZE: u32 = 4096;
/// Offsets of the control words, see the table at the top of `layout.rs`.
#[allow(missing_docs)]
pub mod offset {
    pub const MAGIC: usize = 0;
    pub const VERSION: usize = 4;
    pub const REQUEST_OFFSET: usize = 8;
    pub const REQUEST_SIZE: usize = 12;
    pub const EVENT_OFFSET: usize = 16;
    pub const EVENT_SIZE: usize = 20;
    pub const REPLY_OFFSET: usize = 24;
    pub const REPLY_SIZE: usize = 28;
    pub const EVENT_HELD_MAX: usize = 32;
    pub const REQUEST_TAIL: usize = 64;
    pub const REQUEST_HEAD: usize = 128;
    pub const REQUEST_ASLEEP: usize = 192;
    pub const REQUEST_ROOM_WANTED: usize = 256;
    pub const EVENT_TAIL: usize = 320;
    pub const EVENT_HEAD: usize = 384;
    pub const EVENT_HELD_START: usize = 388;
    pub const EVENT_HELD_END: usize = 392;
    pub const EVENT_ARMED: usize = 448;
    pub const WAKEUPS_COUNTED: usize = 452;
    pub const WAKEUPS_UNSENT: usize = 456;
    pub const REPLY_SEQ: usize = 512;
    pub const REPLY_WAITING: usize = 576;
    pub const CALL_SEQ: usize = 580;
    pub const CALL_WAITS: usize = 584;
    pub const FLOW_STATE: usize = 640;
    pub const CLOSED: usize = 704;
    pub const EVENT_ROOM_WANTED: usize = 768;
    pub const CLIENT_CPU: usize = 832;
    /// Release 0.1.0 used this word.
    pub const RESERVED: usize = 836;
    /// The client's quota of the request ring buffer.
    pub const REQUEST_SHARE: usize = 896;
    /// Whether the client dispatches without waiting for the socket.
    pub const EVENT_LOOKS: usize = 960;
    /// Whether the daemon has a backlog of events, and whether the client must read before it sends.
    pub const EVENT_FOLLOWS: usize = 1024;
    pub const SENDS_PAUSED: usize = 1028;
    /// Whether the daemon delivers the client's own messages by reference.
    pub const LOANS_OPEN: usize = 1088;
    pub const OFFER_MIN: usize = 1092;
    pub const LOANS_USED: usize = 1152;
    pub const LOANS_FREED: usize = 1216;
    pub const LOANS_WANTED: usize = 1220;
    pub const OFFER_STATE: usize = 1280;
    pub const OFFER_WAITING: usize = 1284;
    pub const POSTED_NUMBER: usize = 2048;
    pub const POSTED_KIND: usize = 2052;
    pub const POSTED_LEN: usize = 2056;
    pub const POSTED_ARGUMENTS: usize = 2060;
}

/// The most bytes of arguments that a posted call can have.
pub const POSTED_ARGUMENTS_MAX: usize = 256;

/// Whether the call `number` comes after the call `other`. The numbers wrap around.
#[inline]
pub fn is_later_call(number: u32, other: u32) -> bool {
    other.wrapping_sub(number) >= u32::MAX / 2
}

/// Largest message that travels unfragmented, in bytes: the value of corosync's `cpg_max_atomic_msgsize_get` (1 MiB
/// less 1024).
pub const MAX_ATOMIC: u32 = 1024 * 1024 - 1024;
/// Largest body of one request or event record, in bytes. It is large enough for an unfragmented message, and for an
/// evs message together with its list of groups.
pub const MAX_BODY: u32 = 1024 * 1024 + 16 * 1024;
/// Default size of each of the two ring buffers, in bytes.
pub const DEFAULT_RING: u32 = 8 * 1024 * 1024;
/// Smallest size of a ring buffer, in bytes: space for two records of the maximum size.
pub const SMALL_RING: u32 = 2560 * 1024;
/// Size of a small event ring buffer, in bytes. It also lets the client hold a record of 200 KiB, so that callbacks for
/// ordinary events need no memory for a copy.
const SMALL_EVENT_RING: u32 = 3328 * 1024;
/// Bytes of a small allocation unit in the zero-copy area. A message occupies whole units.
pub const LOAN_SMALL: u32 = 8 * 1024;
/// 32-bit words in the bitmap of the small units.
pub const LOAN_SMALL_WORDS: u32 = 4;
/// Bytes of a large allocation unit. The large units follow the small ones.
pub const LOAN_LARGE: u32 = 64 * 1024;
/// 32-bit words in the bitmap of the large units.
pub const LOAN_LARGE_WORDS: u32 = 2;
/// Size of the zero-copy area in bytes.
pub const LOANS_SIZE: u32 = (LOAN_SMALL * LOAN_SMALL_WORDS + LOAN_LARGE * LOAN_LARGE_WORDS) * 32;
/// Smallest message that is sent through the zero-copy area, in bytes. Copying a smaller one is just as fast.
pub const LOAN_LEAST: u32 = 4 * 1024;

/// Size of the reply area in bytes.
pub const REPLY_SIZE: u32 = 64 * 1024;

/// Bytes of a record header; records start at multiples of this.
pub const RECORD_HEADER: u32 = 16;

/// Header of a record in either ring buffer.
///
/// | offset | width | field |
/// |---|---|---|
/// | 0 | 4 | length of the body in bytes |
/// | 4 | 2 | kind |
/// | 6 | 2 | flags (kind-specific) |
/// | 8 | 4 | a (kind-specific; deliver events: node id) |
/// | 12 | 4 | b (kind-specific; deliver events: pid; synchronous requests: request number) |
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RecordHeader {
    /// Body length in bytes, without padding.
    pub len: u32,
    /// The type of request or event.
    pub kind: u16,
    /// Kind-specific flags.
    pub flags: u16,
    /// Kind-specific value.
    pub a: u32,
    /// Kind-specific value.
    pub b: u32,
}

impl RecordHeader {
    /// Encodes the header.
    #[inline]
    pub fn to_bytes(self) -> [u8; RECORD_HEADER as usize] {
        let mut out = [0; RECORD_HEADER as usize];
        out[0..4].copy_from_slice(&self.len.to_ne_bytes());
        out[4..6].copy_from_slice(&self.kind.to_ne_bytes());
        out[6..8].copy_from_slice(&self.flags.to_ne_bytes());
        out[8..12].copy_from_slice(&self.a.to_ne_bytes());
        out[12..16].copy_from_slice(&self.b.to_ne_bytes());
        out
    }

    /// Reads a header from its bytes.
    #[inline]
    pub fn from_bytes(bytes: &[u8; RECORD_HEADER as usize]) -> RecordHeader {
        let word = |at: usize| u32::from_ne_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]]);
        let half = |at: usize| u16::from_ne_bytes([bytes[at], bytes[at + 1]]);
        RecordHeader { len: word(0), kind: half(4), flags: half(6), a: word(8), b: word(12) }
    }
}

/// Kind of the filler record that sends the reader to the offset `a`: the start of the ring buffer, or the end of a
/// record that the reader holds.
pub const KIND_JUMP: u16 = 0;

/// The encoding of the length in the headers of one ring buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Framing {
    /// As [`RecordHeader`] describes it.
    Plain,
    /// The first byte is unused, and the next three hold the length in little-endian order. Some callbacks write a
    /// terminating zero behind their message, where the next header may begin.
    SpareByte,
}

const _: () = assert!(MAX_BODY < 1 << 24, "every length must fit into three bytes");

impl Framing {
    /// Encodes a header.
    #[inline]
    pub fn encode(self, header: RecordHeader) -> [u8; RECORD_HEADER as usize] {
        let len = if self == Framing::SpareByte { (header.len << 8).to_le() } else { header.len };
        RecordHeader { len, ..header }.to_bytes()
    }

    /// Decodes a header.
    #[inline]
    pub fn decode(self, bytes: &[u8; RECORD_HEADER as usize]) -> RecordHeader {
        let header = RecordHeader::from_bytes(bytes);
        let len = if self == Framing::SpareByte { u32::from_le(header.len) >> 8 } else { header.len };
        RecordHeader { len, ..header }
    }
}

/// First message on the socket, client to daemon.
///
/// | offset | width | field |
/// |---|---|---|
/// | 0 | 4 | magic |
/// | 4 | 4 | lowest version the client speaks |
/// | 8 | 4 | highest version the client speaks |
/// | 12 | 4 | service ([`Service`]) |
/// | 16 | 4 | the client's process id as it sees it (its pid namespace) |
/// | 20 | 4 | flags; a daemon ignores those that it does not know |
/// | 24 | 40 | zero |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hello {
    /// Lowest version the client speaks.
    pub version_min: u32,
    /// Highest version the client speaks.
    pub version_max: u32,
    /// Number of the requested service. The daemon rejects an unknown number.
    pub service: u32,
    /// The client's process id in its own pid namespace.
    pub pid: u32,
    /// The flags that [`Hello`] defines.
    pub flags: u32,
}

/// Size of a [`Hello`] on the socket.
pub const HELLO_SIZE: usize = 64;

impl Hello {
    /// The flags 1, 8 and 16, which every client sets: it counts its wake-up bytes, reads events with
    /// [`Framing::SpareByte`], and posts calls in the control page.
    pub const REQUIRED: u32 = 1 | 8 | 16;
    /// The client asks for the layout of [`Welcome::accept_small`].
    pub const SMALL_BUFFERS: u32 = 2;
    /// The client is one of evensong's commands, for which the daemon keeps a reserve beyond its limits.
    pub const COMMAND: u32 = 4;

    /// Whether the client has all [`Hello::REQUIRED`] flags. A library up to release 0.5.0 would misread the events.
    pub fn is_supported(self) -> bool {
        self.flags & Hello::REQUIRED == Hello::REQUIRED
    }

    /// The message as it goes over the socket.
    #[inline]
    pub fn to_bytes(self) -> [u8; HELLO_SIZE] {
        let mut out = [0; HELLO_SIZE];
        let words = [MAGIC, self.version_min, self.version_max, self.service, self.pid, self.flags];
        for (at, word) in words.into_iter().enumerate() {
            out[at * 4..at * 4 + 4].copy_from_slice(&word.to_ne_bytes());
        }
        out
    }

    /// Reads the message; `None` when the magic is wrong.
    #[inline]
    pub fn from_bytes(bytes: &[u8; HELLO_SIZE]) -> Option<Hello> {
        let word = |n: usize| u32::from_ne_bytes([bytes[n * 4], bytes[n * 4 + 1], bytes[n * 4 + 2], bytes[n * 4 + 3]]);
        if word(0) != MAGIC {
            return None;
        }
        Some(Hello { version_min: word(1), version_max: word(2), service: word(3), pid: word(4), flags: word(5) })
    }
}

/// The daemon's answer to a [`Hello`]; the memfd comes with it when `status` is OK (1).
///
/// | offset | width | field |
/// |---|---|---|
/// | 0 | 4 | magic |
/// | 4 | 4 | version chosen |
/// | 8 | 4 | status, a `cs_error_t` value, 1 = OK |
/// | 12 | 4 | size of the shared memory |
/// | 16 | 4 | offset of the request ring buffer |
/// | 20 | 4 | its size |
/// | 24 | 4 | offset of the event ring buffer |
/// | 28 | 4 | its size |
/// | 32 | 4 | offset of the reply area |
/// | 36 | 4 | its size |
/// | 40 | 4 | largest atomic message |
/// | 44 | 4 | offset of the zero-copy area |
/// | 48 | 4 | its size; 0 if there is none |
/// | 52 | 4 | features: [`Welcome::FEATURES`] if the client is accepted |
/// | 56 | 8 | zero |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub struct Welcome {
    pub version: u32,
    pub status: u32,
    pub size: u32,
    pub request_offset: u32,
    pub request_size: u32,
    pub event_offset: u32,
    pub event_size: u32,
    pub reply_offset: u32,
    pub reply_size: u32,
    pub max_atomic: u32,
    pub loan_offset: u32,
    pub loan_size: u32,
    pub features: u32,
}

/// Size of a [`Welcome`] on the socket.
pub const WELCOME_SIZE: usize = 64;

impl Welcome {
    /// The features 1 and 2, which every connection has: the event ring buffer has [`Framing::SpareByte`], and the
    /// client may post calls in the control page and obeys [`offset::SENDS_PAUSED`].
    pub const FEATURES: u32 = 1 | 2;

    /// A refusal with a `cs_error_t` value.
    pub fn refusal(status: u32) -> Welcome {
        Welcome {
            version: VERSION,
            status,
            size: 0,
            request_offset: 0,
            request_size: 0,
            event_offset: 0,
            event_size: 0,
            reply_offset: 0,
            reply_size: 0,
            max_atomic: 0,
            loan_offset: 0,
            loan_size: 0,
            features: 0,
        }
    }

    /// The answer that accepts a client, with a layout in which each ring buffer has `ring` bytes.
    pub fn accept(ring: u32) -> Welcome {
        Welcome::with_sizes(ring, ring)
    }

    /// As [`Welcome::accept`], with small ring buffers of at most `ring` bytes.
    pub fn accept_small(ring: u32) -> Welcome {
        Welcome::with_sizes(ring.min(SMALL_RING), ring.min(SMALL_EVENT_RING))
    }

    fn with_sizes(request_size: u32, event_size: u32) -> Welcome {
        let request_offset = CONTROL_SIZE;
        let event_offset = request_offset + request_size;
        let reply_offset = event_offset + event_size;
        let loan_offset = reply_offset + REPLY_SIZE;
        // Small ring buffers indicate that memory is scarce, so the zero-copy area is left out.
        let loan_size = if request_size >= LOANS_SIZE { LOANS_SIZE } else { 0 };
        Welcome {
            version: VERSION,
            status: 1,
            size: loan_offset + loan_size,
            request_offset,
            request_size,
            event_offset,
            event_size,
            reply_offset,
            reply_size: REPLY_SIZE,
            max_atomic: MAX_ATOMIC,
            loan_offset,
            loan_size,
            features: Welcome::FEATURES,
        }
    }

    /// Whether the daemon has all [`Welcome::FEATURES`]. The client would misread the events of a daemon up to release
    /// 0.5.0.
    pub fn is_supported(&self) -> bool {
        self.features & Welcome::FEATURES == Welcome::FEATURES
    }

    /// Adapts the layout to a service: SA Forum clients have large replies and no zero-copy buffers.
    #[must_use]
    pub fn for_service(self, service: Service) -> Welcome {
        if service != Service::Saf {
            return self;
        }
        let reply_size = (crate::saf::PART_MAX as u32).next_power_of_two();
        let size = self.reply_offset + reply_size;
        Welcome { size, reply_size, loan_offset: size, loan_size: 0, ..self }
    }

    /// The message as it goes over the socket.
    #[inline]
    pub fn to_bytes(self) -> [u8; WELCOME_SIZE] {
        let mut out = [0; WELCOME_SIZE];
        let words = [
            MAGIC,
            self.version,
            self.status,
            self.size,
            self.request_offset,
            self.request_size,
            self.event_offset,
            self.event_size,
            self.reply_offset,
            self.reply_size,
            self.max_atomic,
            self.loan_offset,
            self.loan_size,
            self.features,
        ];
        for (at, word) in words.into_iter().enumerate() {
            out[at * 4..at * 4 + 4].copy_from_slice(&word.to_ne_bytes());
        }
        out
    }

    /// Reads the message. Returns `None` if the magic is wrong. If the client is accepted, it also returns `None` if
    /// the memory is smaller than `CONTROL_SIZE`, or if an area lies outside the memory or is not aligned to 64 bytes.
    #[inline]
    pub fn from_bytes(bytes: &[u8; WELCOME_SIZE]) -> Option<Welcome> {
        let word = |n: usize| u32::from_ne_bytes([bytes[n * 4], bytes[n * 4 + 1], bytes[n * 4 + 2], bytes[n * 4 + 3]]);
        let welcome = Welcome {
            version: word(1),
            status: word(2),
            size: word(3),
            request_offset: word(4),
            request_size: word(5),
            event_offset: word(6),
            event_size: word(7),
            reply_offset: word(8),
            reply_size: word(9),
            max_atomic: word(10),
            loan_offset: word(11),
            loan_size: word(12),
            features: word(13),
        };
        let inside =
            |at: u32, size: u32| at.checked_add(size).is_some_and(|end| end <= welcome.size) && at.is_multiple_of(64);
        let valid = welcome.status != 1
            || (welcome.size >= CONTROL_SIZE
                && inside(welcome.request_offset, welcome.request_size)
                && inside(welcome.event_offset, welcome.event_size)
                && inside(welcome.reply_offset, welcome.reply_size)
                && inside(welcome.loan_offset, welcome.loan_size));
        (word(0) == MAGIC && valid).then_some(welcome)
    }
}

/// A service that a connection is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u32)]
pub enum Service {
    /// The configuration map.
    Cmap = 0,
    /// Control of the cluster.
    Cfg = 1,
    /// Closed process groups.
    Cpg = 2,
    /// Whether the partition has quorum.
    Quorum = 3,
    /// The load test.
    Pload = 4,
    /// Votes.
    Votequorum = 5,
    /// Extended virtual synchrony.
    Evs = 20,
    /// The SA Forum services.
    Saf = 21,
    /// The test-only example service. It is not in [`Service::ALL`], so no socket reaches it.
    #[cfg(feature = "test-service")]
    Counter = 63,
}

impl Service {
    /// The services that clients can connect to.
    pub const ALL: [Service; 8] = [
        Service::Cmap,
        Service::Cfg,
        Service::Cpg,
        Service::Quorum,
        Service::Pload,
        Service::Votequorum,
        Service::Evs,
        Service::Saf,
    ];

    /// The service with this number, if this build has it.
    pub fn from_number(number: u32) -> Option<Service> {
        Service::ALL.into_iter().find(|service| *service as u32 == number)
    }
}

/// The quota of an event ring buffer of `size` bytes, given the client's request quota `share`. It is a multiple of the
/// request quota, up to `size`, because a group member receives the messages of all senders. A `share` of 0 means no
/// limit, and the result is then `size`.
#[inline]
pub fn event_quota(share: u32, size: u32) -> u32 {
    const FACTOR: u32 = 16;
    if share == 0 {
        return size;
    }
    share.saturating_mul(FACTOR).min(size)
}
