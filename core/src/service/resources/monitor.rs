//! Memory and load of the machine, and what they may be at most (`mon`).

use evensong_proto::Value;

use super::{period, put};
use crate::map::Change;
use crate::output::{LogLevel, Output, Reading};
use crate::service::context::Context;
use crate::time::{Instant, Span};

/// How often it is looked when nothing is set.
const PERIOD_MS: u64 = 3000;

/// Values of `state`.
pub const STOPPED: &str = "stopped";
pub const RUNNING: &str = "running";
pub const FAILED: &str = "failed";

/// What is measured.
#[derive(Debug, Default)]
pub struct Monitor([Resource; Reading::ALL.len()]);

#[derive(Clone, Copy, Debug, Default)]
struct Resource {
    /// The most that it may be; none: it is not measured.
    most: Option<f64>,
    period: Span,
    /// When it is to be measured.
    due: Option<Instant>,
    failed: bool,
}

impl Monitor {
    /// The keys are there from the start, also for what is not measured.
    pub fn start(&mut self, context: &mut Context<'_>) {
        for (resource, reading) in self.0.iter_mut().zip(Reading::ALL) {
            let prefix = reading.prefix();
            let nothing = if reading == Reading::MemoryUsed { Value::I32(0) } else { Value::Double(0) };
            put(context, &format!("{prefix}current"), nothing);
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
                // Written behind the value.
                Some("last_updated") => resource.judge(reading, context),
                _ => {}
            }
        }
    }

    /// When something is to be measured.
    pub fn deadline(&self) -> Option<Instant> {
        self.0.iter().filter_map(|resource| resource.due).min()
    }

    /// Has measured what is due.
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
    /// Begins anew with what the map says.
    fn configure(&mut self, reading: Reading, context: &mut Context<'_>) {
        let prefix = reading.prefix();
        self.period = period(context, prefix).unwrap_or(Span::from_millis(PERIOD_MS));
        let most = context.maps.config.get(&format!("{prefix}max"));
        self.most = most.and_then(|most| Reading::limit(most.as_text()?));
        self.due = self.most.map(|_| context.now);
        self.failed = false;
        self.tell(reading, if self.most.is_some() { RUNNING } else { STOPPED }, context);
    }

    /// Compares what was measured with the limit. What has failed stays so until somebody changes the
    /// limit.
    fn judge(&mut self, reading: Reading, context: &mut Context<'_>) {
        let current = match context.maps.config.get(&format!("{}current", reading.prefix())) {
            Some(Value::Double(bits)) => f64::from_bits(*bits),
            Some(value) => value.as_u64().unwrap_or_default() as f64,
            None => return,
        };
        let Some(most) = self.most.filter(|most| current > *most && !self.failed) else { return };
        self.failed = true;
        let name = reading.prefix().trim_end_matches('.');
        context.log(LogLevel::Warning, "MON", format!("{name} is {current}, above its limit of {most}"));
        self.tell(reading, FAILED, context);
    }

    fn tell(&self, reading: Reading, state: &str, context: &mut Context<'_>) {
        let key = format!("{}state", reading.prefix());
        if context.maps.config.get(&key).and_then(Value::as_text) != Some(state) {
            put(context, &key, Value::text(state));
        }
    }
}
