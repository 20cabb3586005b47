//! Tests resource monitoring: limits on memory and load, and processes that report their own health through cmap.
use evensong_proto::Value;

use crate::config::NodeConfig;
use crate::input::{Input, MapEdit};
use crate::node::Node;
use crate::output::{Output, RuntimeSetting};
use crate::output::{Reading, Recovery};
use crate::time::{Instant, Span};

struct Bench {
    node: Node,
    now: Instant,
}

fn set(key: &str, value: Value) -> MapEdit {
    MapEdit::Set { key: format!("resources.{key}"), value }
}

impl Bench {
    fn new(keys: Vec<MapEdit>) -> (Bench, Vec<Output>) {
        let mut bench = Bench { node: Node::new(NodeConfig::default()), now: Instant(1) };
        bench.feed(Input::Map(keys));
        let seen = bench.feed(Input::Start);
        (bench, seen)
    }

    /// Handles an input, and returns the outputs that concern resources.
    fn feed(&mut self, input: Input) -> Vec<Output> {
        self.node.handle(input, self.now);
        let all = std::iter::from_fn(|| self.node.poll_output());
        all.filter(|output| {
            matches!(output, Output::Measure(_) | Output::Recover(_) | Output::Follow(RuntimeSetting::Watchdog))
        })
        .collect()
    }

    fn set(&mut self, key: &str, value: Value) -> Vec<Output> {
        self.feed(Input::Map(vec![set(key, value)]))
    }

    /// Advances the clock, with a tick at each deadline.
    fn wait(&mut self, ms: u64) -> Vec<Output> {
        let until = self.now.after(Span::from_millis(ms));
        let mut seen = Vec::new();
        while let Some(due) = self.node.next_deadline().filter(|due| *due <= until) {
            self.now = self.now.max(due);
            seen.extend(self.feed(Input::Tick));
        }
        self.now = until;
        seen
    }

    fn measured(&mut self, value: Value) -> Vec<Output> {
        let at = Value::U64(self.now.0);
        let keys = [("current", value), ("last_updated", at)];
        self.feed(Input::Map(keys.map(|(key, value)| set(&format!("system.memory_used.{key}"), value)).into()))
    }

    fn get(&self, key: &str) -> Value {
        self.node.map().get(&format!("resources.{key}")).cloned().unwrap_or_else(|| panic!("no {key}"))
    }
}

#[test]
fn without_limits_the_keys_exist_and_nothing_is_measured() {
    let (mut bench, seen) = Bench::new(Vec::new());
    assert_eq!(seen, []);
    for (key, value) in [
        ("watchdog_timeout", Value::U32(6)),
        ("system.memory_used.current", Value::I32(0)),
        ("system.memory_used.last_updated", Value::U64(0)),
        ("system.memory_used.poll_period", Value::U64(3000)),
        ("system.memory_used.state", Value::text("stopped")),
        ("system.load_15min.current", Value::Double(0)),
    ] {
        assert_eq!(bench.get(key), value, "{key}");
    }
    assert_eq!(bench.wait(60_000), []);
}

#[test]
fn an_exceeded_limit_triggers_the_configured_recovery_once() {
    let (mut bench, _) = Bench::new(vec![
        set("system.memory_used.max", Value::text("80")),
        set("system.memory_used.poll_period", Value::U64(1000)),
        set("system.memory_used.recovery", Value::text("reboot")),
    ]);
    assert_eq!(bench.get("system.memory_used.state"), Value::text("running"));
    assert_eq!(bench.wait(0), [Output::Measure(Reading::MemoryUsed)]);
    bench.measured(Value::U32(80));
    assert_eq!(bench.wait(1000), [Output::Measure(Reading::MemoryUsed)]);
    assert_eq!(bench.get("system.memory_used.state"), Value::text("running"));
    assert_eq!(bench.measured(Value::U32(81)), []);
    assert_eq!(bench.get("system.memory_used.state"), Value::text("failed"));
    let mut seen = Vec::new();
    for _ in 0..12 {
        seen.extend(bench.wait(500));
        bench.measured(Value::U32(81));
    }
    let recovered = seen.iter().filter(|output| **output == Output::Recover(Recovery::Reboot)).count();
    assert_eq!(recovered, 1, "{seen:?}");
    // Changing the limit resets the failed state.
    bench.set("system.memory_used.max", Value::text("90"));
    assert_eq!(bench.get("system.memory_used.state"), Value::text("running"));
    bench.feed(Input::Map(vec![MapEdit::Delete { key: "resources.system.memory_used.max".to_owned() }]));
    assert_eq!(bench.get("system.memory_used.state"), Value::text("stopped"));
    assert_eq!(bench.wait(60_000), []);
}

#[test]
fn a_limit_is_the_number_that_its_text_begins_with() {
    for (max, state) in [("95%", "running"), (" 0.5 or so", "running"), ("most of it", "stopped"), ("inf", "stopped")] {
        let (bench, _) = Bench::new(vec![set("system.memory_used.max", Value::text(max))]);
        assert_eq!(bench.get("system.memory_used.state"), Value::text(state), "{max}");
    }
}

#[test]
fn a_process_that_stops_reporting_triggers_the_watchdog() {
    let (mut bench, _) = Bench::new(Vec::new());
    let key = |name: &str| format!("process.4711.{name}");
    for (name, value) in [
        ("recovery", Value::text("quit")),
        ("poll_period", Value::U64(1000)),
        ("last_updated", Value::U64(0)),
        ("state", Value::text("running")),
    ] {
        bench.set(&key(name), value);
    }
    for beat in 1..20 {
        assert_eq!(bench.wait(1000), [], "beat {beat}");
        bench.set(&key("last_updated"), Value::U64(beat));
    }
    assert_eq!(bench.wait(5000), [Output::Recover(Recovery::Watchdog)]);
    bench.set(&key("state"), Value::text("stopped"));
    assert_eq!(bench.wait(60_000), []);
}

#[test]
fn an_invalid_watchdog_timeout_is_reverted() {
    let (mut bench, _) = Bench::new(vec![set("watchdog_timeout", Value::U32(1))]);
    assert_eq!(bench.get("watchdog_timeout"), Value::U32(6));
    assert!(bench.set("watchdog_timeout", Value::U32(20)).contains(&Output::Follow(RuntimeSetting::Watchdog)));
    bench.set("watchdog_timeout", Value::U32(121));
    assert_eq!(bench.get("watchdog_timeout"), Value::U32(20));
}
