//! The flight recorder (corosync's blackbox): keeps recent events in memory, so that they can be dumped after a
//! failure.
//!
//! It has three buffers: log records of every level, whatever the logging settings; membership frames; and tokens, each
//! with the number of data messages since the previous token. The buffers are separate so that the tokens of a busy
//! ring do not displace older log records and membership frames. The module `frames` turns a frame into a line of text,
//! and the module `dump` writes the file. The module `trace` writes such lines to the log, for `debug: trace`.

mod dump;
mod frames;
mod trace;

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::{mpsc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use evensong_core::flight::Entry;
use evensong_core::wire::bundle;
use evensong_core::wire::frame::FrameType;
use evensong_proto::ids::NodeId;
use evensong_proto::text::printable;

use crate::log::{Level, Subsystem};

pub use dump::dump;
use frames::Token;
pub use trace::trace;

/// The maximum number of log records.
const RECORDS_MAX: usize = 4096;
/// The maximum total size of the log records' texts, in bytes.
const TEXTS_MAX: usize = 1 << 20;
/// The maximum number of membership frames.
const CHANGES_MAX: usize = 2048;
/// The maximum number of tokens.
const TOKENS_MAX: usize = 2048;

static FLIGHT: Mutex<Flight> = Mutex::new(Flight::new());
/// The directory for the dump after a crash.
static DIR: OnceLock<PathBuf> = OnceLock::new();

/// The direction of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Received from another node.
    In,
    /// Sent to the given node, or to all nodes if the id is 0.
    Out(NodeId),
}

/// Counts the data messages in one direction since the last token. They are too frequent to be recorded individually.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    frames: u32,
    bytes: u64,
}

/// The recorder's buffers.
struct Flight {
    on: bool,
    records: VecDeque<(SystemTime, Level, Subsystem, String)>,
    /// The total size of the texts in `records`, in bytes.
    texts: usize,
    /// The descriptions of all frames that are neither regular tokens nor data messages ("membership frames").
    changes: VecDeque<(SystemTime, String)>,
    tokens: VecDeque<(SystemTime, Direction, Token, Traffic)>,
}

impl Flight {
    const fn new() -> Flight {
        Flight { on: true, records: VecDeque::new(), texts: 0, changes: VecDeque::new(), tokens: VecDeque::new() }
    }
}

fn flight() -> MutexGuard<'static, Flight> {
    FLIGHT.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Applies `logging.blackbox`. Turning the recorder off discards its contents.
pub fn switch(on: bool) {
    let mut flight = flight();
    if !on {
        *flight = Flight::new();
    }
    flight.on = on;
}

/// Whether the recorder is on.
pub fn is_on() -> bool {
    flight().on
}

/// Sets the directory for the dump after a crash.
pub fn set_crash_dump_dir(dir: &Path) {
    // Later calls are ignored, since a daemon has only one state directory.
    let _already_set = DIR.set(dir.to_owned());
}

/// Dumps into the state directory. Returns `None`, and writes nothing, if the recorder is off or the directory is not
/// set yet.
pub fn dump_after_crash() -> Option<std::io::Result<PathBuf>> {
    DIR.get().filter(|_| is_on()).map(|dir| dump(dir))
}

/// Dumps after a panic. The dump runs on another thread with a timeout, because the panicking thread may hold the
/// recorder's lock.
pub fn dump_with_timeout(timeout: Duration) {
    let (done, wait) = mpsc::channel();
    // Errors are ignored, because the process is about to abort.
    if std::thread::Builder::new().spawn(move || done.send(dump_after_crash())).is_ok() {
        let _timed_out = wait.recv_timeout(timeout);
    }
}

/// Records a log message.
pub fn note(level: Level, subsystem: Subsystem, text: &str) {
    let mut flight = flight();
    if !flight.on {
        return;
    }
    // Control characters are escaped here, because qb-blackbox prints records verbatim.
    let text = printable(text.trim_end());
    flight.texts += text.len();
    flight.records.push_back((SystemTime::now(), level, subsystem, text));
    while flight.records.len() > RECORDS_MAX || flight.texts > TEXTS_MAX {
        let Some((_, _, _, text)) = flight.records.pop_front() else { break };
        flight.texts -= text.len();
    }
}

impl Traffic {
    /// Records a frame. Data messages are only counted, and acknowledgements and notes are ignored.
    pub fn note(&mut self, way: Direction, frame: &[u8]) {
        const TOKEN: u8 = FrameType::Token as u8;
        match bundle::counted_type(frame) {
            Some(TOKEN) => {
                let traffic = std::mem::take(self);
                let Some(token) = Token::read(frame) else { return };
                let mut flight = flight();
                if flight.on {
                    push(&mut flight.tokens, TOKENS_MAX, (SystemTime::now(), way, token, traffic));
                }
            }
            Some(kind) if kind != FrameType::Mcast as u8 => {
                let text = frames::describe(way, frame);
                let mut flight = flight();
                if flight.on {
                    push(&mut flight.changes, CHANGES_MAX, (SystemTime::now(), text));
                }
            }
            Some(_) => {
                self.frames += 1;
                self.bytes += frame.len() as u64;
            }
            None => {}
        }
    }
}

fn push<T>(buffer: &mut VecDeque<T>, limit: usize, item: T) {
    if buffer.len() >= limit {
        buffer.pop_front();
    }
    buffer.push_back(item);
}

/// All entries, sorted by time.
fn entries() -> Vec<Entry> {
    let flight = flight();
    let entry = |time: SystemTime, priority, place: &str, text| {
        let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
        Entry {
            seconds: since.as_secs(),
            nanos: since.subsec_nanos(),
            priority,
            place: place.to_owned(),
            line: 0,
            tags: 0,
            text,
        }
    };
    let records = flight.records.iter();
    let records =
        records.map(|(time, level, subsystem, text)| entry(*time, *level as u8, subsystem.name(), text.clone()));
    let trace = |time, text| entry(time, Level::Trace as u8, "FRAME", text);
    let changes = flight.changes.iter().map(|(time, text)| trace(*time, text.clone()));
    let tokens = flight.tokens.iter().map(|(time, way, token, traffic)| trace(*time, token.text(*way, *traffic)));
    let mut all: Vec<Entry> = records.chain(changes).chain(tokens).collect();
    all.sort_by_key(|entry| (entry.seconds, entry.nanos));
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use evensong_core::seq::Seq;
    use evensong_core::wire::frame::merge_detect;
    use evensong_core::wire::token::Token as Frame;
    use evensong_proto::cursor::Order;
    use evensong_proto::ids::RingId;

    /// This is a single test because the recorder is global.
    #[test]
    fn each_buffer_keeps_its_entries_up_to_its_own_limit() {
        switch(false);
        crate::log::at!(Level::Debug, Subsystem::Main, "not evaluated: {}", never());
        note(Level::Error, Subsystem::Main, "while it is off");
        switch(true);
        let ring = RingId { rep: NodeId(1), seq: 8 };
        let mut traffic = Traffic::default();
        traffic.note(Direction::In, &merge_detect(NodeId(2), ring));
        let (seq, token_seq) = (Seq(9), Seq(77));
        let (backlog, fcc, retrans, rtr) = (0, 0, 0, Vec::new());
        let token = Frame {
            seq,
            token_seq,
            aru: seq,
            aru_addr: NodeId(0),
            ring,
            backlog,
            fcc,
            retrans,
            rtr,
            limit: None,
            light: NodeId(0),
            relay: false,
            overlaps: false,
            withholder: NodeId(0),
            holder: NodeId(0),
            rested: 0,
        };
        let mut frame = Vec::new();
        token.encode(NodeId(1), NodeId(2), Order::NATIVE, &mut frame);
        let mut message = frame.clone();
        message[3] = FrameType::Mcast as u8;
        for _ in 0..TOKENS_MAX + 9 {
            (0..3).for_each(|_| traffic.note(Direction::In, &message));
            traffic.note(Direction::Out(NodeId(2)), &frame);
        }
        (0..RECORDS_MAX + 9).for_each(|n| note(Level::Debug, Subsystem::Totem, &n.to_string()));
        let all = entries();
        let count = |start: &str| all.iter().filter(|entry| entry.text.starts_with(start)).count();
        assert_eq!((count("merge detect from 2"), count("token to 2: 77 on ring 1.8")), (1, TOKENS_MAX));
        assert_eq!(all.iter().filter(|entry| entry.place == "TOTEM").count(), RECORDS_MAX);
        assert!(count("while") == 0 && all.iter().any(|entry| entry.text.contains("after 3 messages")));
    }

    fn never() -> u32 {
        panic!("the arguments of a disabled log message must not be evaluated")
    }
}
