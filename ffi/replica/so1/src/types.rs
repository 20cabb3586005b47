//! The types and constants of `evensong/replica.h`.
//!
//! A structure may grow at its end if it has a `size`, or if only the library allocates it. Options have no padding, so
//! that no new field hides in the size of an older program's structure. Enumerations are constants of `uint32_t`, so
//! that they can grow too.

use std::ffi::{c_char, c_int, c_void};

use evensong_types::cs_error_t;

use crate::buffer::Buffer;

/// The largest update, in bytes.
pub const EVENSONG_REPLICA_UPDATE_MAX: usize = 1047542;
/// The size of an array that holds any version, with its terminating NUL.
pub const EVENSONG_REPLICA_VERSION_SIZE: usize = 801;
/// The size of an array that holds any text of the library, with its terminating NUL.
pub const EVENSONG_REPLICA_TEXT_SIZE: usize = 1024;
/// The largest number of replicas with one name.
pub const EVENSONG_REPLICA_MEMBERS_MAX: usize = 128;

/// After half of the nodes or more have lost their state, wait for a replica on every node. Only then is the group
/// certain to find the newest copy. The whole group waits if one replica does. This is the default with a directory
/// or a saved version. A program that saves its state itself should also set it when it has no copy, because a majority
/// without copies would otherwise start empty, and a later replica would have to discard the only one.
pub const EVENSONG_REPLICA_START_WITH_ALL: u32 = 1;
/// In that case, wait only for a majority. This is the default without a directory or a saved version.
/// `evensong_replica_stop_waiting` has the same effect on a group that already waits.
pub const EVENSONG_REPLICA_START_WITH_MAJORITY: u32 = 2;
/// If the group starts for the first time, it starts from this replica's initial state, and not from that of another
/// member. Set it on the one node that has existing data. Give the other nodes a directory or
/// `EVENSONG_REPLICA_START_WITH_ALL`, so that they do not start without it. It has no effect once the group has
/// updates.
pub const EVENSONG_REPLICA_INITIAL_STATE_COUNTS: u32 = 4;

/// The replica has no directory.
pub const EVENSONG_DIRECTORY_NONE: u32 = 0;
/// The directory had the replica's state. A torn end of the log, as a power failure leaves it, was cut off.
pub const EVENSONG_DIRECTORY_INTACT: u32 = 1;
/// The directory was missing or empty. That is expected only at this node's first start with a directory.
pub const EVENSONG_DIRECTORY_EMPTY: u32 = 2;
/// The directory was damaged. The replica has kept its files in a subdirectory, and gets the state from the others.
pub const EVENSONG_DIRECTORY_DAMAGED: u32 = 3;

/// No replica has any update, so the group starts from the initial state of one member. That is expected only at the
/// group's first start.
pub const EVENSONG_LOSS_KIND_STARTS_EMPTY: u32 = 1;
/// Half of the nodes or more have lost their state, have resumed a saved one, or were removed. The group continues from
/// its newest copy, which may lack the latest updates.
pub const EVENSONG_LOSS_KIND_RESTARTS: u32 = 2;
/// This replica has applied updates that the group lacks, and is about to discard them.
pub const EVENSONG_LOSS_KIND_DISCARDS: u32 = 3;
/// An operator has restored the group from a backup, or has recovered it from one survivor. The callback's answer has
/// no effect, because the operator has accepted the loss.
pub const EVENSONG_LOSS_KIND_RECOVERED: u32 = 4;

/// Accept the loss.
pub const EVENSONG_LOSS_CONTINUE: c_int = 0;
/// Stop this replica with its state unchanged. `evensong_replica_save` still works then.
pub const EVENSONG_LOSS_STOP: c_int = -1;

/// The replica is ready, or has stopped.
pub const EVENSONG_WAIT_NONE: u32 = 0;
/// Its partition has no quorum.
pub const EVENSONG_WAIT_QUORUM: u32 = 1;
/// At most half of the nodes have a replica that counts. In a durable group, only one with a directory does.
pub const EVENSONG_WAIT_MORE_REPLICAS: u32 = 2;
/// An absent node may have newer updates. Bring it back, and do not restart the running replicas. If it is gone for
/// good, call `evensong_replica_stop_waiting`.
pub const EVENSONG_WAIT_ABSENT_NODES: u32 = 3;
/// Replicas in the group have not answered yet, and the others are too few without them.
pub const EVENSONG_WAIT_REPLICAS: u32 = 4;
/// Another replica has yet to send its snapshot, or the transfer has failed and is repeated.
pub const EVENSONG_WAIT_SNAPSHOT: u32 = 5;
/// The local daemon does not deliver: its membership is changing, it is frozen, or its ring has stalled.
pub const EVENSONG_WAIT_DAEMON: u32 = 6;
/// A callback of this program has not returned for a second.
pub const EVENSONG_WAIT_CALLBACK: u32 = 7;
/// Several replicas have `EVENSONG_REPLICA_INITIAL_STATE_COUNTS`. Restart all but one of them without it.
pub const EVENSONG_WAIT_INITIAL_STATES: u32 = 8;
/// Another replica has yet to send the updates that this one has missed.
pub const EVENSONG_WAIT_UPDATES: u32 = 9;
/// The replica is loading or writing the files of its directory.
pub const EVENSONG_WAIT_DIRECTORY: u32 = 10;
/// A replica of release 0.6.0 or earlier is in the group. Upgrade all replicas of such a group to 0.7.0 first.
pub const EVENSONG_WAIT_OLDER_REPLICAS: u32 = 11;
/// The directories have histories that do not belong together, and none is on a majority of the nodes. The text of the
/// status names them.
pub const EVENSONG_WAIT_LINEAGES: u32 = 12;
/// The group would start empty, but a directory has files that were set aside. The text of the status says how to go on.
pub const EVENSONG_WAIT_SET_ASIDE: u32 = 13;

/// As `evensong_election_campaign`.
pub const EVENSONG_ELECTION_CAMPAIGN: u32 = 1;
/// As `evensong_election_leader_get`.
pub const EVENSONG_ELECTION_LEADER_GET: u32 = 2;
/// As `evensong_election_resign`.
pub const EVENSONG_ELECTION_RESIGN: u32 = 3;

/// A replica, or a candidate in an election. 0 is never valid.
pub type evensong_replica_handle_t = u64;

/// Collects the result of an update, or a snapshot. The library owns it, and `evensong_buffer_append` fills it.
pub struct evensong_buffer_t<'a>(pub(crate) Buffer<'a>);

/// Identifies a replica from its start to its end, even if a later process has the same pid. It has no padding, so
/// memcmp(3) can test for equality.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct evensong_replica_id_t {
    /// The `nodeid` of its node.
    pub node: u32,
    /// Its process id.
    pub pid: u32,
    /// A random number. A candidate gets a new one when it resigns or its lease ends.
    pub incarnation: u64,
}

/// A position in the order of updates and changes of the group. Later stamps are greater, as `evensong_stamp_compare`
/// defines it, so a stamp can be a fencing token.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct evensong_stamp_t {
    /// Grows with each loss, restore and recovery. It can also grow without one, as when a node returns after a
    /// recovery, so only the loss callback tells of a loss. If no replica remembers the previous value, the new one
    /// comes from the system clocks, and is greater only if those are synchronized.
    pub history: u64,
    /// Grows with each update, consistent read and change of the group.
    pub position: u64,
}

/// An update, with its sender and its position. All replicas see the same values.
#[repr(C)]
pub struct evensong_update_t {
    /// Its bytes, which have no particular alignment and no terminating NUL.
    pub data: *const c_void,
    /// Their number.
    pub len: usize,
    /// The replica that has submitted it.
    pub sender: evensong_replica_id_t,
    /// Its position in the order.
    pub stamp: evensong_stamp_t,
    /// The group's program version at that position. Treat the update as that version of the program did.
    pub program_version: u32,
    /// Zero.
    pub reserved: u32,
}

/// Why acknowledged updates are gone, or may be.
#[repr(C)]
pub struct evensong_loss_t {
    /// One of `EVENSONG_LOSS_KIND_*`. A later release may add others.
    pub kind: u32,
    /// The number of nodes that have no replica, and so may have a newer copy. It is 0 for a replica that discards.
    pub absent: u32,
    /// The position from which the group continues. It is zero if the group starts empty.
    pub stamp: evensong_stamp_t,
    /// A description for the log.
    pub text: *const c_char,
}

/// The leader of an election.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct evensong_leader_t {
    /// Its replica.
    pub id: evensong_replica_id_t,
    /// Its fencing token, which is greater than that of every earlier leader, unless a loss was reported.
    pub token: evensong_stamp_t,
    /// 1 if it is the candidate that has asked, and otherwise 0.
    pub is_me: u32,
    /// Zero.
    pub reserved: u32,
}

/// The condition of a replica at one moment.
#[repr(C)]
pub struct evensong_replica_status_t {
    /// The caller sets this to the size of the structure, and the library to the number of bytes that it has filled.
    pub size: usize,
    /// `CS_OK` if the replica is ready, and `CS_ERR_TRY_AGAIN` while it waits. Any other code says why it has stopped.
    pub error: cs_error_t,
    /// One of `EVENSONG_WAIT_*`: why it is not ready, or why its calls have had no result for a second. Every join and
    /// leave causes brief waits, so report one only if it lasts. A later release may add other values.
    pub waiting: u32,
    /// This replica.
    pub id: evensong_replica_id_t,
    /// The position of its state.
    pub stamp: evensong_stamp_t,
    /// The number of `members`. It is 0 while the replicas have not agreed on a state.
    pub member_count: usize,
    /// The replicas with which it works, itself included, sorted by node and pid.
    pub members: [evensong_replica_id_t; EVENSONG_REPLICA_MEMBERS_MAX],
    /// Why it has stopped, which step keeps failing, or what it waits for. It is empty if all is well.
    pub text: [c_char; EVENSONG_REPLICA_TEXT_SIZE],
    /// One of `EVENSONG_DIRECTORY_*`: what the replica has found in its directory at its start. A later release may
    /// add other values.
    pub directory: u32,
    /// 1 if only `members` with a directory count, so that successful updates survive a power failure, and otherwise 0.
    pub is_durable: u32,
    /// What was damaged in the directory, and where the files are kept. It is empty if nothing was damaged.
    pub damage: [c_char; EVENSONG_REPLICA_TEXT_SIZE],
    /// What an operator should know, although it keeps this replica from nothing: that the group is not protected yet
    /// against mistakes with directories, that it leaves out a replica of release 0.7.0, that this replica's
    /// directory was an earlier copy, that `saved_version` was ignored, or that the digests differ without a majority.
    /// It is empty otherwise.
    pub remark: [c_char; EVENSONG_REPLICA_TEXT_SIZE],
    /// The group's program version at `stamp`. An operation of a later version would be refused.
    pub program_version: u32,
    /// Zero.
    pub reserved: u32,
}

/// Applies `update` to the state, and may append an answer for its sender to `result`. It runs on the library's thread,
/// with the state locked. The effect must depend only on the state and the update: no clock, randomness or local file.
///
/// It returns 0, also for an update that it rejects through `result`. Any other value stops this replica, whose state
/// can then no longer be read or saved. That includes `CS_OK`, which is 1: no callback returns a `cs_error_t`.
pub type evensong_apply_fn_t = Option<
    unsafe extern "C" fn(
        context: *mut c_void,
        update: *const evensong_update_t,
        result: *mut evensong_buffer_t,
    ) -> c_int,
>;

/// Appends the whole state to `snapshot`, for a replica that lacks it or for the directory. It runs on the library's
/// thread, with the state locked. It returns 0, or any other value to have the snapshot repeated later.
pub type evensong_snapshot_fn_t =
    Option<unsafe extern "C" fn(context: *mut c_void, snapshot: *mut evensong_buffer_t) -> c_int>;

/// Replaces the state by the snapshot of `len` bytes at `data`, which have no particular alignment. It runs on the
/// library's thread, with the state locked. It returns 0. Or it leaves the state unchanged and returns any other value,
/// and the transfer is repeated later.
///
/// With a directory, `data` is a read-only mapping of the snapshot's file. The callback then also runs at the start,
/// where a failure stops the replica.
pub type evensong_restore_fn_t =
    Option<unsafe extern "C" fn(context: *mut c_void, data: *const c_void, len: usize) -> c_int>;

/// Tells the state that the group now has these `count` `members`, so that it can release the locks or sessions of any
/// other replica. A replica that was cut off or silent may return with the same id. The callback runs at the same point
/// of the order on all replicas, and has the rules and the return value of `evensong_apply_fn_t`.
///
/// A replica that gets a snapshot skips the calls that the snapshot covers, even the one that left it out. So after
/// each restore, a program must check which of its own locks the state still has.
pub type evensong_members_fn_t = Option<
    unsafe extern "C" fn(
        context: *mut c_void,
        members: *const evensong_replica_id_t,
        count: usize,
        stamp: *const evensong_stamp_t,
    ) -> c_int,
>;

/// Stores a hash of the whole state in `digest`. Equal states must have equal digests, also across the versions of the
/// program that share a group. The replicas compare them at the same position every five minutes, and on
/// `evensong replica check`. One that differs from a majority stops. The callback runs on the library's thread, with the
/// state locked. It returns 0, or any other value to leave this comparison out.
pub type evensong_digest_fn_t = Option<unsafe extern "C" fn(context: *mut c_void, digest: *mut u64) -> c_int>;

/// Decides on a `loss` before it happens, and returns `EVENSONG_LOSS_CONTINUE` or `EVENSONG_LOSS_STOP`. The first start
/// of a group counts as a loss too. The callback may run again for the same loss, and should decide alike on all
/// replicas. It runs on the library's thread, but the state is not locked, so it must not change the state.
pub type evensong_loss_fn_t = Option<unsafe extern "C" fn(context: *mut c_void, loss: *const evensong_loss_t) -> c_int>;

/// Reports that the state, the status or the leader may have changed, or that a refused submission may fit now. One
/// call can stand for many changes. It runs in `evensong_replica_dispatch`, and the state is not locked.
pub type evensong_changed_fn_t = Option<unsafe extern "C" fn(context: *mut c_void)>;

/// Reads the state, which is locked meanwhile. It must not change the state, and passes its findings through
/// `argument`.
pub type evensong_read_fn_t = Option<unsafe extern "C" fn(context: *mut c_void, argument: *mut c_void)>;

/// As `evensong_read_fn_t`, with the `version` of the state: one line of ASCII that fits
/// `EVENSONG_REPLICA_VERSION_SIZE`. All later releases accept it.
pub type evensong_save_fn_t =
    Option<unsafe extern "C" fn(context: *mut c_void, version: *const c_char, argument: *mut c_void)>;

/// Reports the end of an update or read. `error` is what the blocking function would have returned, and
/// `evensong_replica_last_error` has its text. `result` has the `len` bytes that the apply callback has appended on
/// this replica, and is NULL if there are none. The callback runs in `evensong_replica_dispatch` or
/// `evensong_replica_finalize`, and the state is not locked.
pub type evensong_done_fn_t = Option<
    unsafe extern "C" fn(
        context: *mut c_void,
        error: cs_error_t,
        result: *const c_void,
        len: usize,
        argument: *mut c_void,
    ),
>;

/// Reports the end of an election's action. `error` is what the blocking function would have returned, and
/// `evensong_replica_last_error` has its text. `leader` is never NULL, but all zero after an error or a resignation.
/// The callback runs in `evensong_replica_dispatch` or `evensong_replica_finalize`.
pub type evensong_leader_fn_t = Option<
    unsafe extern "C" fn(
        context: *mut c_void,
        error: cs_error_t,
        leader: *const evensong_leader_t,
        argument: *mut c_void,
    ),
>;

/// The callbacks and settings of a replica. Zero the structure first, because zero selects the default of each field,
/// also of those that later releases add.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct evensong_replica_options_t {
    /// The size of the structure.
    pub size: usize,
    /// The first argument of every callback, usually a pointer to the state.
    pub context: *mut c_void,
    /// Required.
    pub apply: evensong_apply_fn_t,
    /// Required.
    pub snapshot: evensong_snapshot_fn_t,
    /// Required.
    pub restore: evensong_restore_fn_t,
    /// Required.
    pub loss: evensong_loss_fn_t,
    /// Optional.
    pub members: evensong_members_fn_t,
    /// Optional.
    pub changed: evensong_changed_fn_t,
    /// NULL, or the version from `evensong_replica_save`, if the program has loaded the state that it saved with that
    /// version, under the same name. The two must match exactly, because replicas with equal versions exchange no
    /// snapshot. It is ignored if the directory has a state, and the `remark` of the status then says so.
    pub saved_version: *const c_char,
    /// How long an update or consistent read waits for its result. The default is 60,000.
    pub timeout_ms: u32,
    /// 0 or one of `EVENSONG_REPLICA_START_*`, to which `EVENSONG_REPLICA_INITIAL_STATE_COUNTS` may be added.
    pub flags: u32,
    /// NULL to keep the state only in memory, or the path of a directory in which the library keeps it through restarts
    /// and power failures. It is created if it is missing. Each replica needs its own, on a local disk. The program
    /// always starts with its initial state, and the library restores the rest through the callbacks.
    pub directory: *const c_char,
    /// Optional.
    pub digest: evensong_digest_fn_t,
    /// The ids of the nodes on which the group runs, if those are not all. Majorities then count only these. Give every
    /// replica the same list, and change it by one node at a time with a rolling restart.
    pub nodes: *const u32,
    /// The number of `nodes`, or 0 for all nodes of the cluster.
    pub node_count: u32,
    /// The version of the program. Raise it whenever an update gets a new or different effect. The group's version rises
    /// to the lowest declared one once every voting node has a replica, and never falls. A replica with a lower version
    /// than its group or its directory stops with `CS_ERR_VERSION`.
    pub program_version: u32,
}

/// The callbacks and settings of a candidate. Zero the structure first, because zero selects the default of each field,
/// also of those that later releases add.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct evensong_election_options_t {
    /// The size of the structure.
    pub size: usize,
    /// The first argument of every callback.
    pub context: *mut c_void,
    /// Required. After a loss, the candidates may have forgotten the last token, and elect again.
    pub loss: evensong_loss_fn_t,
    /// Optional.
    pub changed: evensong_changed_fn_t,
    /// How long a call waits for each answer of a majority. The default is 2,000, and the limit 500 less than the
    /// lease.
    pub timeout_ms: u32,
    /// How long a leader may take from the end of one campaign to the next. The default is 10,000, and the minimum
    /// 2,000. Use the same lease for every candidate.
    pub lease_ms: u32,
    /// NULL, or the path of a directory, as for a replica. With it, fencing tokens keep growing through a restart of
    /// all candidates, whatever the clocks say. The first start then needs a candidate on every node.
    pub directory: *const c_char,
}
