//! Resource monitoring: corosync's `mon` and `wd` services, which work on the cmap keys below `resources`.
//!
//! `monitor` compares the machine's memory use and load with configured limits, and applications monitor themselves
//! through libsam. The monitor of a resource writes its `state`, `poll_period` and `last_updated` keys. `watch` checks
//! these keys, and runs the resource's `recovery` action if it has failed or has not been updated in time.
//!
//! The daemon does the I/O. It drives the watchdog device, and writes measurements to the map when an [`Output`] asks
//! for them.

mod monitor;
mod watch;

use evensong_proto::Value;

use super::context::{Context, ControlService};
use crate::health::Refusal;
use crate::map::Change;
use crate::output::{LogLevel, Output, RuntimeSetting};
use crate::time::{Instant, Span};

use monitor::Monitor;
use watch::Watch;

const PREFIX: &str = "resources.";
/// The cmap key of the watchdog timeout, in seconds. The watchdog resets the machine if it gets no keepalive for that
/// long.
const TIMEOUT: &str = "resources.watchdog_timeout";
const TIMEOUT_DEFAULT: u32 = 6;
const TIMEOUT_MIN: u32 = 2;
const TIMEOUT_MAX: u32 = 120;
/// The valid range of `poll_period`, in milliseconds.
const PERIOD_MIN: u64 = 500;
const PERIOD_MAX: u64 = 120_000;

/// The keys that a file may set, with the values that they have otherwise. The other keys below `resources` hold the
/// state of the monitors and of libsam's clients.
pub const SETTINGS: [(&str, Option<Value>); 7] = [
    (TIMEOUT, Some(Value::U32(TIMEOUT_DEFAULT))),
    ("resources.system.memory_used.max", None),
    ("resources.system.memory_used.poll_period", Some(Value::U64(monitor::PERIOD_MS))),
    ("resources.system.memory_used.recovery", None),
    ("resources.system.load_15min.max", None),
    ("resources.system.load_15min.poll_period", Some(Value::U64(monitor::PERIOD_MS))),
    ("resources.system.load_15min.recovery", None),
];

/// The service. It has no clients of its own.
#[derive(Debug, Default)]
pub struct Resources {
    monitor: Monitor,
    watch: Watch,
    timeout: u32,
}

impl Resources {
    /// Reads the watchdog timeout from the map. A missing or invalid value is overwritten with the last valid one,
    /// which at startup is the default.
    fn read_timeout(&mut self, context: &mut Context<'_>) {
        let set = context.maps.config.get(TIMEOUT).and_then(Value::as_u64);
        let valid_timeout =
            set.and_then(|set| u32::try_from(set).ok()).filter(|set| (TIMEOUT_MIN..=TIMEOUT_MAX).contains(set));
        if let Some(valid_timeout) = valid_timeout {
            self.timeout = valid_timeout;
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
                context.outputs.push_back(Output::Follow(RuntimeSetting::Watchdog));
            }
            return;
        }
        self.monitor.on_change(change, context);
        self.watch.on_change(change, context);
    }

    fn refusals(&self) -> Vec<Refusal> {
        Vec::from_iter(self.watch.refusal())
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
    context.maps.config.put(key, value);
}

/// The `poll_period` of a resource. Returns `None` if the key is missing, or is not a number of milliseconds from
/// `PERIOD_MIN` to `PERIOD_MAX`.
fn period(context: &Context<'_>, prefix: &str) -> Option<Span> {
    let set = context.maps.config.get(&format!("{prefix}poll_period"))?;
    // A value from the configuration file is an integer, but an operator may have set it as a string.
    let ms = set.as_u64().or_else(|| set.as_text()?.parse().ok())?;
    (PERIOD_MIN..=PERIOD_MAX).contains(&ms).then(|| Span::from_millis(ms))
}
