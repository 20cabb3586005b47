//! `corosync-cmapctl -t` and `-T`: tracks keys, and prints their changes as they happen.

use std::io::BufRead;
use std::os::fd::AsFd;
use std::time::Duration;

use evensong_command::output::cmap::Change;
use evensong_command::{code_name, printable_json, value, Failure, Maps};
use evensong_proto::cmap::{Answer, Event, Request};
use evensong_proto::control::{ControlAnswer, ControlEvent};
use evensong_proto::Value;
use nix::poll::{poll, PollFd, PollFlags, PollTimeout};

use crate::{line, put, Style};

/// `CMAP_TRACK_*`.
const DELETE: u32 = 1;
const MODIFY: u32 = 2;
const ADD: u32 = 4;
const PREFIX: u32 = 8;

/// The value in an answer.
pub fn value_of(answer: Option<ControlAnswer>) -> Option<Value> {
    match answer {
        Some(ControlAnswer::Cmap(Answer::Value { value })) => Some(value),
        _ => None,
    }
}

/// Prints changes until `q` is typed or standard input ends.
pub fn follow(maps: &Maps, keys: &[String], prefix: bool, style: Style) -> Result<(), Failure> {
    let events = ADD | MODIFY | DELETE | if prefix { PREFIX } else { 0 };
    // `mark` is the id that the client gives to a tracker.
    for (mark, key) in (1..).zip(keys) {
        let request = Request::TrackAdd { key: key.clone(), events, mark };
        let failed = |error| Failure::new(format!("Failed to add tracking function. Error {}", code_name(error)));
        maps.session().ask(request).map_err(failed)?;
    }
    if !style.json {
        put(b"Type \"q\" to finish\n");
    }
    let input = std::io::stdin();
    loop {
        print_pending_changes(maps, style)?;
        let mut fds = [maps.session().as_fd(), input.as_fd()].map(|fd| PollFd::new(fd, PollFlags::POLLIN));
        // After an interrupted poll, the loop simply runs again.
        let _count = poll(&mut fds, PollTimeout::NONE);
        if fds[1].any() == Some(true) {
            let mut typed = String::new();
            let read = input.lock().read_line(&mut typed);
            if !matches!(read, Ok(1..)) || typed.starts_with('q') {
                return Ok(());
            }
        }
    }
}

fn print_pending_changes(maps: &Maps, style: Style) -> Result<(), Failure> {
    loop {
        match maps.session().event(Duration::ZERO) {
            Ok(Some(ControlEvent::Cmap(Event::Changed { event, key, old, new, .. }))) => {
                let (word, value) = match event {
                    ADD => ("create", new),
                    DELETE => ("delete", old),
                    _ => ("modify", new),
                };
                if let Some(value) = value {
                    print_change(word, &key, &value, style);
                }
            }
            Ok(Some(_)) => {}
            Ok(None) => return Ok(()),
            Err(error) => return Err(Failure::new(format!("Dispatch error {}", code_name(error)))),
        }
    }
}

fn print_change(word: &str, key: &str, value: &Value, style: Style) {
    let mut text = Vec::new();
    if style.json {
        let object = serde_json::json!(Change { event: word, key: value::json(key, value) });
        text.extend(printable_json(&format!("{object}\n")).into_bytes());
    } else {
        text.extend(format!("{word}> ").into_bytes());
        line(key, value, style, &mut text);
    }
    put(&text);
}
