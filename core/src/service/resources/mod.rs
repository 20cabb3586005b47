//! Resources that are watched, corosync's services `mon` and `wd`: keys below `resources` in the
//! configuration map.
//!
//! `monitor` compares memory and load of the machine with limits from the configuration; programs do
//! the same for themselves through libsam. Whoever watches a resource writes its `state`, and how often
//! it looks. `watch` sees to it that they keep doing so: a resource that fails, or that nobody has looked at
//! for too long, has consequences, and they are what its `recovery` says. The watchdog's device itself is
//! the caller's matter, as are readings: it writes them into the map when an output asks for them.

mod monitor;
mod watch;

use evensong_proto::Value;

use super::context::{Context, ControlService};
use crate::map::Change;
use crate::output::{Follower, LogLevel, Output};
use crate::time::{Instant, Span};

use monitor::Monitor;
use watch::Watch;

const PREFIX: &str = "resources.";
/// How soon the watchdog bites when nobody feeds it, in seconds.
const TIMEOUT: &str = "resources.watchdog_timeout";
const TIMEOUT_DEFAULT: u32 = 6;
const TIMEOUT_MIN: u32 = 2;
const TIMEOUT_MAX: u32 = 120;
/// How often resources are looked at, in milliseconds.
const PERIOD_MIN: u64 = 500;
const PERIOD_MAX: u64 = 120_000;

/// The service. It has no clients of its own.
#[derive(Debug, Default)]
pub struct Resources {
    monitor: Monitor,
    watch: Watch,
    timeout: u32,
}

impl Resources {
    /// Takes the watchdog's timeout from the map. One that cannot be is replaced by the last good one.
    fn read_timeout(&mut self, context: &mut Context<'_>) {
        let set = context.maps.config.get(TIMEOUT).and_then(Value::as_u64);
        let good = set.and_then(|set| u32::try_from(set).ok()).filter(|set| (TIMEOUT_MIN..=TIMEOUT_MAX).contains(set));
        if let Some(good) = good {
            self.timeout = good;
            return;
        }
        if let Some(set) = set {
            let text =
                format!("{TIMEOUT} is {set} s, must be {TIMEOUT_MIN} to {TIMEOUT_MAX} s; keeping {} s", self.timeout);
            context.log(LogLevel::Warning, "WD", text);
        }
        put(context, TIMEOUT, Value::U32(self.timeout));
    }
}

impl ControlService for Resources {
    fn start(&mut self, context: &mut Context<'_>) {
        self.timeout = TIMEOUT_DEFAULT;
        self.read_timeout(context);
        self.monitor.start(context);
        self.watch.start(context);
    }

    fn on_change(&mut self, change: &Change, context: &mut Context<'_>) {
        if !change.key.starts_with(PREFIX) {
            return;
        }
        if change.key == TIMEOUT {
            let before = self.timeout;
            self.read_timeout(context);
            if self.timeout != before {
                context.outputs.push_back(Output::Follow(Follower::Watchdog));
            }
            return;
        }
        self.monitor.on_change(change, context);
        self.watch.on_change(change, context);
    }

    fn deadline(&self) -> Option<Instant> {
        self.monitor.deadline().into_iter().chain(self.watch.deadline()).min()
    }

    fn tick(&mut self, context: &mut Context<'_>) {
        self.monitor.tick(context);
        self.watch.tick(context);
    }
}

fn put(context: &mut Context<'_>, key: &str, value: Value) {
    // Fails only when the map is full.
    let _full = context.maps.config.set(key, value);
}

/// How often a resource is looked at, as its `poll_period` says; nothing where that cannot be.
fn period(context: &Context<'_>, prefix: &str) -> Option<Span> {
    let set = context.maps.config.get(&format!("{prefix}poll_period"))?;
    // The file's numbers are numbers, those that operators set may be texts.
    let ms = set.as_u64().or_else(|| set.as_text()?.parse().ok())?;
    (PERIOD_MIN..=PERIOD_MAX).contains(&ms).then(|| Span::from_millis(ms))
}
