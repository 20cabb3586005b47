//! The destinations of events: syslog, the terminal and D-Bus.

use std::fmt::Display;

use evensong_command::{complain, printable};
use syslog::{Facility, Formatter3164, Logger, LoggerBackend};
use zbus::connection::Builder;
use zbus::{block_on, Connection};

use crate::event::{Event, Local};

/// Corosync's D-Bus interface name and object path.
const NAME: &str = "org.corosync";
const PATH: &str = "/org/corosync";
/// The timeout of D-Bus method calls.
const BUS_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);

/// All enabled destinations.
pub struct Sinks {
    log: SystemLog,
    /// Whether events go to syslog.
    events: bool,
    /// Whether logged events are also printed on standard error.
    print: bool,
    bus: Option<Bus>,
}

impl Sinks {
    /// `events` sends events to syslog, and `print` also prints those logged events on standard error. `dbus` sends
    /// events to D-Bus.
    pub fn new(events: bool, print: bool, dbus: bool) -> Sinks {
        let mut sinks = Sinks { log: SystemLog::default(), events, print, bus: dbus.then(Bus::default) };
        if let Some(message) = sinks.bus.as_mut().and_then(Bus::connect) {
            sinks.report_error(&message);
        }
        sinks
    }

    /// Sends an event to all enabled destinations.
    pub fn publish(&mut self, (event, local): (&Event, &Local)) {
        if self.events {
            let line = printable(event.line(local).to_string());
            if self.print {
                complain(&format!("[notice] {line}"));
            }
            self.log.write(line, false);
        }
        if let Some(message) = self.bus.as_mut().and_then(|bus| bus.publish(event, local)) {
            self.report_error(&message);
        }
    }

    /// Writes an error to standard error and to syslog.
    pub fn report_error(&mut self, text: &str) {
        complain(&if self.print { format!("[error] {text}") } else { text.to_owned() });
        text.lines().for_each(|line| self.log.write(printable(line), true));
    }
}

/// The connection to syslog. It reconnects after syslog has restarted.
#[derive(Default)]
struct SystemLog(Option<Logger<LoggerBackend, Formatter3164>>);

impl SystemLog {
    fn write(&mut self, line: impl Display, is_error: bool) {
        // The second attempt uses a new connection.
        for _ in 0..2 {
            if self.0.is_none() {
                let process = "notifyd".to_owned();
                let (facility, pid) = (Facility::LOG_DAEMON, std::process::id());
                self.0 = syslog::unix(Formatter3164 { facility, hostname: None, process, pid }).ok();
            }
            // On a host without syslog, the line is dropped.
            let Some(log) = &mut self.0 else { return };
            let wrote = if is_error { log.err(&line) } else { log.notice(&line) };
            if wrote.is_ok() {
                return;
            }
            self.0 = None;
        }
    }
}

/// The connection to the system bus. While the bus is unavailable, each event tries to reconnect.
#[derive(Default)]
struct Bus {
    connection: Option<Connection>,
    /// Whether a failure has been reported since the last success.
    failing: bool,
}

impl Bus {
    /// Sends an event. Returns an error message for the first of a series of failures.
    fn publish(&mut self, event: &Event, local: &Local) -> Option<String> {
        let mut sent = self.connected().and_then(|bus| block_on(send(bus, event, local)));
        if sent.is_err() && self.connection.take().is_some() {
            // The bus may have restarted since the connection was made, so reconnect once.
            sent = self.connected().and_then(|bus| block_on(send(bus, event, local)));
        }
        self.first_failure(sent)
    }

    /// Connects to the bus. Returns an error message for the first of a series of failures.
    fn connect(&mut self) -> Option<String> {
        let connected = self.connected().map(|_| ());
        self.first_failure(connected)
    }

    /// Returns the connection, and opens it first if necessary.
    fn connected(&mut self) -> zbus::Result<&Connection> {
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => block_on(Builder::system().method_timeout(BUS_TIMEOUT).build())?,
        };
        Ok(self.connection.insert(connection))
    }

    fn first_failure(&mut self, done: zbus::Result<()>) -> Option<String> {
        let known = std::mem::replace(&mut self.failing, done.is_err());
        done.err().filter(|_| !known).map(|error| format!("Cannot send events to D-Bus: {error}"))
    }
}

/// Emits the same signals and arguments as corosync. That is why link events are sent as `QuorumStateChange`.
async fn send(bus: &Connection, event: &Event, local: &Local) -> zbus::Result<()> {
    let (own, id, state) = (local.name.as_str(), local.node, event.state());
    let to = None::<&str>;
    match event {
        Event::Member { name, node, ip, .. } => {
            bus.emit_signal(to, PATH, NAME, "NodeStateChange", &(name, node, ip, state)).await
        }
        Event::Quorum { .. } => bus.emit_signal(to, PATH, NAME, "QuorumStateChange", &(own, id, state)).await,
        Event::Client { name, .. } => {
            bus.emit_signal(to, PATH, NAME, "ConnectionStateChange", &(own, id, name, state)).await
        }
        Event::Link { node, link, .. } => {
            bus.emit_signal(to, PATH, NAME, "QuorumStateChange", &(own, id, node, link, state)).await
        }
    }
}
