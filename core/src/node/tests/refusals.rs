//! Tests that the health report of a single node names the work that it refuses or drops, and only while it does.

use evensong_proto::{cfg, cmap, Value, VALUE_MAX};

use super::*;
use crate::health::{Fault, Refusal};
use crate::input::{MapEdit, Reload};
use crate::output::Recovery;
use crate::service::context::Outgoing;
use crate::wire::service::{begin, SERVICE_HEADER};

fn refusals(bench: &mut Bench, ms: u64) -> Vec<Refusal> {
    bench.node.handle(Input::CheckHealth, Instant(0).after(Span::from_millis(ms)));
    let Some(Output::Health(report)) = bench.node.poll_output() else { panic!("no report") };
    let refusal = |fault| if let Fault::Refusal(refusal) = fault { refusal } else { panic!("{fault:?}") };
    report.services.into_iter().map(|diagnosis| refusal(diagnosis.fault)).collect()
}

fn edit(key: &str, value: Value) -> MapEdit {
    MapEdit::Set { key: key.to_owned(), value }
}

/// Lets a client reload a file that sets one key. Returns what the client gets.
fn reload(bench: &mut Bench, key: &str, value: Value) -> Vec<Seen> {
    bench.connect(1, Service::Cfg);
    bench.ask(1, Request::Control(Box::new(cfg::Request::Reload.into())));
    let reload = Reload { config: bench.node.config().clone(), edits: vec![edit(key, value)] };
    bench.feed(Input::Reloaded(Some(Box::new(reload))))
}

#[test]
fn a_map_that_clients_have_filled_is_reported_and_still_takes_a_reload() {
    let mut bench = Bench::new(false);
    bench.connect(2, Service::Cmap);
    let large = Value::Binary(vec![0; VALUE_MAX]);
    let ask = |bench: &mut Bench, request: cmap::Request| bench.ask(2, Request::Control(Box::new(request.into())));
    let set = |number| cmap::Request::Set { key: format!("large.{number}"), value: large.clone() };
    assert!((0..5000).any(|number| ask(&mut bench, set(number)) == [reply(2, Status::NoMemory)]));
    assert_eq!(refusals(&mut bench, 0), [Refusal::MapFull]);
    assert_eq!(reload(&mut bench, "large.setting", large.clone()), [reply(1, Status::Ok)]);
    assert!(bench.node.map().get("large.setting").is_some());
    (0..3).for_each(|number| _ = ask(&mut bench, cmap::Request::Delete { key: format!("large.{number}") }));
    assert_eq!(refusals(&mut bench, 0), []);
}

#[test]
fn a_reload_that_cannot_store_a_key_fails_and_the_key_is_named() {
    let mut bench = Bench::new(false);
    let seen = reload(&mut bench, "some.key", Value::Binary(vec![0; VALUE_MAX + 1]));
    assert_eq!(seen, [reply(1, Status::InvalidParam)]);
    let dropped = Refusal::KeyDropped { key: "some.key".to_owned(), reason: "its value is too long" };
    assert_eq!(refusals(&mut bench, 0), [dropped]);
    assert_eq!(reload(&mut bench, "some.key", Value::U8(1)), [reply(1, Status::Ok)]);
    assert_eq!(refusals(&mut bench, 0), []);
}

#[test]
fn a_key_that_could_not_be_stored_is_forgotten_once_the_file_no_longer_has_it() {
    let mut bench = Bench::new(false);
    let too_long = Value::Binary(vec![0; VALUE_MAX + 1]);
    bench.feed(Input::Map(vec![edit("the.daemons", too_long.clone())]));
    reload(&mut bench, "some.key", too_long);
    assert_eq!(reload(&mut bench, "other.key", Value::U8(1)), [reply(1, Status::Ok)]);
    // The reload does not repair a key that has not come from the file.
    let dropped = Refusal::KeyDropped { key: "the.daemons".to_owned(), reason: "its value is too long" };
    assert_eq!(refusals(&mut bench, 0), [dropped]);
}

#[test]
fn ignored_totem_settings_are_reported_until_they_are_corrected() {
    let mut bench = Bench::new(false);
    bench.feed(Input::Map(vec![edit("totem.token", Value::U32(1))]));
    let found = refusals(&mut bench, 0);
    assert!(matches!(&found[..], [Refusal::SettingsIgnored(why)] if why.starts_with("totem.token")), "{found:?}");
    bench.feed(Input::Map(vec![edit("totem.token", Value::U32(2000))]));
    assert_eq!(refusals(&mut bench, 0), []);
}

#[test]
fn a_resource_beyond_the_limit_is_reported_and_gets_the_next_free_place() {
    let mut bench = Bench::new(false);
    let key = |pid: u32, field: &str| format!("resources.process.{pid}.{field}");
    let resource = |pid, recovery| {
        [edit(&key(pid, "recovery"), Value::text(recovery)), edit(&key(pid, "state"), Value::text("failed"))]
    };
    bench.feed(Input::Map((0..1024).flat_map(|pid| resource(pid, "none")).collect()));
    bench.feed(Input::Map(resource(2000, "reboot").into()));
    assert_eq!(refusals(&mut bench, 0), [Refusal::Unwatched { count: 1, limit: 1024 }]);
    bench.feed(Input::Map(vec![MapEdit::Delete { key: key(7, "state") }]));
    assert_eq!(refusals(&mut bench, 0), []);
    bench.node.handle(Input::Tick, Instant(0).after(Span::from_millis(20_000)));
    assert!(bench.drain().contains(&Seen(Output::Recover(Recovery::Reboot), vec![])));
}

#[test]
fn a_malformed_message_is_reported_for_a_minute() {
    for always_frame in [false, true] {
        let mut bench = Bench::new(always_frame);
        let empty = Outgoing::new(|out| begin(out, Service::Counter as u32, 0, SERVICE_HEADER));
        bench.node.control.call(&mut bench.node.shared, |_, context| context.sends.push(empty));
        bench.feed(Input::Tick);
        assert_eq!([59_000, 60_000].map(|ms| refusals(&mut bench, ms)), [vec![Refusal::Malformed(NodeId(1))], vec![]]);
    }
}
