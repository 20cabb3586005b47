//! corosync's `wd` service: checks that each resource is healthy and that its monitor still updates it. Otherwise it
//! triggers the resource's `recovery` action.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::Value;

use super::monitor::{FAILED, STOPPED};
use super::{period, PREFIX};
use crate::health::Refusal;
use crate::map::Change;
use crate::output::{LogLevel, Output, Recovery};
use crate::service::context::Context;
use crate::time::{Instant, Span};

/// The check interval for a resource without a valid `poll_period`.
const PERIOD: Span = Span::from_millis(6000);
/// The maximum number of watched resources. Each application that uses libsam has one.
const RESOURCES_MAX: usize = 1024;

/// The resources that have a recovery action, by key prefix.
#[derive(Debug, Default)]
pub struct Watch {
    watched: BTreeMap<String, Resource>,
    /// Those beyond `RESOURCES_MAX`, which wait for a place. Each has keys in the map, whose limit bounds this set.
    waiting: BTreeSet<String>,
}

#[derive(Clone, Copy, Debug)]
struct Resource {
    period: Span,
    /// When to check the resource next. A check that finds the resource failed sets this to `None`, which stops the
    /// checks until the resource is reconfigured.
    due: Option<Instant>,
    /// When the resource's monitor last wrote `last_updated`. Before the first write, it is the time at which watching
    /// began.
    updated: Instant,
}

/// Splits a key into the prefix of its resource and the field, such as `resources.process.4711.` and `state`. Returns
/// `None` for a key that belongs to no resource.
fn parts(key: &str) -> Option<(&str, &str)> {
    let mut dots = key.match_indices('.').map(|(at, _)| at);
    let (_, kind, name) = (dots.next()?, dots.next()?, dots.next()?);
    let is_resource = matches!(&key[PREFIX.len()..kind], "system" | "process") && dots.next().is_none();
    is_resource.then(|| key.split_at(name + 1))
}

impl Watch {
    /// Starts to watch the resources that are already in the map.
    pub fn start(&mut self, context: &mut Context<'_>) {
        let prefixes = context.maps.config.iter(PREFIX).filter_map(|(key, _)| parts(key));
        let prefixes: Vec<String> =
            prefixes.filter(|(_, field)| *field == "state").map(|(prefix, _)| prefix.to_owned()).collect();
        prefixes.iter().for_each(|prefix| self.reconfigure(prefix, context));
    }

    /// A key below `resources` has changed.
    pub fn on_change(&mut self, change: &Change, context: &mut Context<'_>) {
        match parts(&change.key) {
            Some((prefix, "last_updated")) => {
                if let Some(resource) = self.watched.get_mut(prefix) {
                    resource.updated = context.now;
                }
            }
            Some((_, "current")) | None => {}
            Some((prefix, _)) => self.reconfigure(prefix, context),
        }
    }

    /// Starts, updates or stops the watching of a resource, according to its keys.
    fn reconfigure(&mut self, prefix: &str, context: &mut Context<'_>) {
        let text = |field: &str| context.maps.config.get(&format!("{prefix}{field}")).and_then(Value::as_text);
        let is_watched = text("recovery").is_some() && text("state").is_some_and(|state| state != STOPPED);
        self.waiting.remove(prefix);
        if !is_watched {
            if let Some(next) = self.watched.remove(prefix).and_then(|_| self.waiting.pop_first()) {
                self.watch(&next, context);
            }
        } else if self.watched.len() < RESOURCES_MAX || self.watched.contains_key(prefix) {
            self.watch(prefix, context);
        } else {
            self.waiting.insert(prefix.to_owned());
        }
    }

    fn watch(&mut self, prefix: &str, context: &Context<'_>) {
        let before = self.watched.get(prefix).copied();
        let period = period(context, prefix).unwrap_or(PERIOD);
        // Delay the first check, so that the monitor has time to start or to adopt the new period.
        let first = before.map_or(PERIOD.max(Span(period.0 * 2)), |before| before.period.max(period));
        let updated = before.map_or(context.now, |before| before.updated);
        self.watched.insert(prefix.to_owned(), Resource { period, due: Some(context.now.after(first)), updated });
    }

    /// Reports the resources that wait for a place.
    pub fn refusal(&self) -> Option<Refusal> {
        (!self.waiting.is_empty()).then_some(Refusal::Unwatched { count: self.waiting.len(), limit: RESOURCES_MAX })
    }

    /// When the next check is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.watched.values().filter_map(|resource| resource.due).min()
    }

    /// Checks the resources that are due.
    pub fn tick(&mut self, context: &mut Context<'_>) {
        for (prefix, resource) in &mut self.watched {
            if resource.due.is_none_or(|due| due > context.now) {
                continue;
            }
            let why = resource.fault(prefix, context);
            resource.due = why.is_none().then(|| context.now.after(resource.period));
            if let Some(why) = why {
                recover(prefix, why, context);
            }
        }
    }
}

impl Resource {
    /// The reason why the resource counts as failed, if it does. An update is late after 1.5 poll periods.
    fn fault(&self, prefix: &str, context: &Context<'_>) -> Option<&'static str> {
        let get = |field: &str| context.maps.config.get(&format!("{prefix}{field}"));
        let silent = context.now.since(self.updated) > Span(self.period.0 * 3 / 2);
        match (get("state").and_then(Value::as_text), get("last_updated").and_then(Value::as_u64)) {
            (Some(FAILED), _) => Some("has failed"),
            (None | Some("disabled"), _) | (_, None) => Some("is no longer monitored"),
            // The monitor has not reported yet.
            (_, Some(0)) => None,
            _ => silent.then_some("was not updated within its poll_period"),
        }
    }
}

/// Logs the failure of a resource, and tells the daemon to carry out the resource's `recovery` action. An unknown
/// action is only logged.
fn recover(prefix: &str, why: &str, context: &mut Context<'_>) {
    let recovery = context.maps.config.get(&format!("{prefix}recovery")).and_then(Value::as_text).unwrap_or_default();
    let done = match recovery {
        "watchdog" | "quit" => Some(Recovery::Watchdog),
        "reboot" => Some(Recovery::Reboot),
        "shutdown" => Some(Recovery::PowerOff),
        _ => None,
    };
    let text = format!("{} {why}; recovery action: {}", prefix.trim_end_matches('.'), recovery.escape_debug());
    context.log(LogLevel::Error, "WD", text);
    context.outputs.extend(done.map(Output::Recover));
}
