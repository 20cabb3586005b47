//! The four questions: what was found when each was first asked, and how one run measures it now.

use crate::session::Session;
use crate::side::Side;
use crate::target::Target;
use crate::{chat, copy, evs};

pub struct Question {
    /// The key of its rows in the report.
    pub key: &'static str,
    pub text: &'static str,
    /// Who first asked it, and the result.
    pub earlier: &'static str,
    /// What is measured now.
    pub today: &'static str,
    /// The name and unit of each figure.
    pub figures: &'static [(&'static str, &'static str)],
    /// Makes one run with or without the change, of this many seconds for each message size. Returns the figures.
    pub run: fn(&Session, bool, f64) -> Result<Vec<f64>, String>,
}

pub const QUESTIONS: [Question; 4] = [
    Question {
        key: "workers",
        text: "Do threads that encrypt and send help?",
        earlier: "openais, July 2005: no. evsbench on four nodes was slower, and the daemon grew from under 4 MB to 35 MB.",
        today: "evsbench with the API of 2005 on four encrypted nodes, without and with two send workers.",
        figures: &[("1001 B", "msg/s"), ("49001 B", "msg/s"), ("daemon's memory", "KiB")],
        run: send_workers,
    },
    Question {
        key: "zc",
        text: "Does zero-copy origination help?",
        earlier: "openais list, August 2010: 1.3 M msg/s on one node without delivery, against 50 to 70 k for corosync 1.2.7.",
        today: "cpgbenchzc on one node with delivery, without and with a zero-copy buffer.",
        figures: &[("1400 B", "msg/s"), ("262144 B", "msg/s")],
        run: zero_copy,
    },
    Question {
        key: "copy",
        text: "Does a tuned memcpy help?",
        earlier: "corosync, 2009: by about a tenth in evsbench on one node, where libc's memcpy took 27 % of the daemon's time.",
        today: "evsbench on one node, without and with evensong's copy routine for CPUs with AVX2.",
        figures: &[("1400 B", "msg/s"), ("40000 B", "msg/s")],
        run: tuned_copy,
    },
    Question {
        key: "chat",
        text: "Does a priority boost for senders help chat rooms?",
        earlier: "Linux scalability list, January 2001: 14 to 30 % more messages with a boost of 2.",
        today: "rooms of 20 users over cpg on one node, without and with a boost of 2.",
        figures: &[("10 rooms", "msg/s")],
        run: priority_boost,
    },
];

fn send_workers(session: &Session, has_workers: bool, seconds: f64) -> Result<Vec<f64>, String> {
    let threads = format!("totem.threads={}", if has_workers { 2 } else { 0 });
    // The packets of loopback would be 40 times as large as those of Ethernet, and leave the workers few to share.
    let ethernet = "totem.knet_mtu=1500".to_owned();
    let target = Target::sandbox(session, evs::NODES, &[threads, ethernet])?;
    let mut figures = target.rates("", "evsbench-2005", &[1001, 49_001], seconds)?;
    figures.push(crate::process::resident_kib(target.pid()?).ok_or("the daemon has exited")?);
    Ok(figures)
}

fn zero_copy(session: &Session, has_buffer: bool, seconds: f64) -> Result<Vec<f64>, String> {
    let line = if has_buffer { "cpgbenchzc -m zcb" } else { "cpgbenchzc -m copy" };
    Target::local(session, &session.ours)?.rates("", line, &[1400, 262_144], seconds)
}

fn tuned_copy(session: &Session, is_tuned: bool, seconds: f64) -> Result<Vec<f64>, String> {
    let side: Side = if is_tuned { session.ours.clone() } else { copy::with_libc(session) };
    let target = Target::local(session, &side)?;
    target.rates("", "evsbench", &[1400, 40_000], seconds)
}

/// Only root may raise a priority. So the daemon and all threads lower theirs, and the boost returns the senders to the
/// normal one.
fn priority_boost(session: &Session, has_boost: bool, _seconds: f64) -> Result<Vec<f64>, String> {
    let side: Side = session.ours.clone().niced(chat::BOOST);
    let boost = if has_boost { chat::BOOST } else { 0 };
    let line = format!("chatbench -J -r 10 -n {} -N {} -b {boost}", chat::MESSAGES, chat::BOOST);
    let target = Target::local(session, &side)?;
    match chat::run_once(&target, "", &line, chat::COMPLETION_SECONDS)? {
        (rate, _, true) => Ok(vec![rate]),
        _ => Err(format!("not every message was delivered within {} s", chat::COMPLETION_SECONDS)),
    }
}
