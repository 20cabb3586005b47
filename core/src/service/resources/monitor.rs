//! corosync's `mon` service: polls the machine's memory use and load, and marks a resource as failed when its value
//! exceeds the configured `max`.

use evensong_proto::Value;

use super::{period, put};
use crate::map::Change;
use crate::output::{LogLevel, Output, Reading};
use crate::service::context::Context;
use crate::time::{Instant, Span};

/// The default `poll_period`.
pub const PERIOD_MS: u64 = 3000;

/// Values of `state`.
pub const STOPPED: &str = "stopped";
pub const RUNNING: &str = "running";
pub const FAILED: &str = "failed";

/// The state of each system resource that can be measured.
#[derive(Debug, Default)]
pub struct Monitor([Resource; Reading::ALL.len()]);

#[derive(Clone, Copy, Debug, Default)]
struct Resource {
    /// The configured `max`. It is `None` if that key is missing or invalid, and the resource is then not monitored.
    max: Option<f64>,
    period: Span,
    /// When to take the next measurement.
    due: Option<Instant>,
    failed: bool,
}

impl Monitor {
    /// Creates the keys of all resources, even of those that are not monitored.
    pub fn start(&mut self, context: &mut Context<'_>) {
        for (resource, reading) in self.0.iter_mut().zip(Reading::ALL) {
            let prefix = reading.prefix();
            let zero = if reading == Reading::MemoryUsed { Value::I32(0) } else { Value::Double(0) };
            put(context, &format!("{prefix}current"), zero);
            put(context, &format!("{prefix}last_updated"), Value::U64(0));
            put(context, &format!("{prefix}state"), Value::text(STOPPED));
            if period(context, prefix).is_none() {
                put(context, &format!("{prefix}poll_period"), Value::U64(PERIOD_MS));
            }
            resource.configure(reading, context);
        }
    }

    /// A key of a resource has changed.
    pub fn on_change(&mut self, change: &Change, context: &mut Context<'_>) {
        for (resource, reading) in self.0.iter_mut().zip(Reading::ALL) {
            match change.key.strip_prefix(reading.prefix()) {
                Some("max" | "poll_period") => resource.configure(reading, context),
                // The daemon writes this key after the measured value.
                Some("last_updated") => resource.check_limit(reading, context),
                _ => {}
            }
        }
    }

    /// When the next measurement is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.0.iter().filter_map(|resource| resource.due).min()
    }

    /// Asks the daemon for the measurements that are due.
    pub fn tick(&mut self, context: &mut Context<'_>) {
        for (resource, reading) in self.0.iter_mut().zip(Reading::ALL) {
            if resource.due.is_some_and(|due| due <= context.now) {
                resource.due = Some(context.now.after(resource.period));
                context.outputs.push_back(Output::Measure(reading));
            }
        }
    }
}

impl Resource {
    /// Restarts monitoring with the current settings in the map.
    fn configure(&mut self, reading: Reading, context: &mut Context<'_>) {
        let prefix = reading.prefix();
        self.period = period(context, prefix).unwrap_or(Span::from_millis(PERIOD_MS));
        let max = context.maps.config.get(&format!("{prefix}max"));
        self.max = max.and_then(|max| Reading::limit(max.as_text()?));
        self.due = self.max.map(|_| context.now);
        self.failed = false;
        self.set_state(reading, if self.max.is_some() { RUNNING } else { STOPPED }, context);
    }

    /// Compares the latest measurement with the limit. A failed resource stays failed until `max` or `poll_period`
    /// changes.
    fn check_limit(&mut self, reading: Reading, context: &mut Context<'_>) {
        let current = match context.maps.config.get(&format!("{}current", reading.prefix())) {
            Some(Value::Double(bits)) => f64::from_bits(*bits),
            Some(value) => value.as_u64().unwrap_or_default() as f64,
            None => return,
        };
        let Some(max) = self.max.filter(|max| current > *max && !self.failed) else { return };
        self.failed = true;
        let name = reading.prefix().trim_end_matches('.');
        context.log(LogLevel::Warning, "MON", format!("{name} is {current}, above its limit of {max}"));
        self.set_state(reading, FAILED, context);
    }

    fn set_state(&self, reading: Reading, state: &str, context: &mut Context<'_>) {
        let key = format!("{}state", reading.prefix());
        if context.maps.config.get(&key).and_then(Value::as_text) != Some(state) {
            put(context, &key, Value::text(state));
        }
    }
}
