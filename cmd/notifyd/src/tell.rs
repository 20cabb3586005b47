//! Who is told: the system log, the terminal, programs on D-Bus.

use std::fmt::Display;

use evensong_command::{complain, printable};
use syslog::{Facility, Formatter3164, Logger, LoggerBackend};
use zbus::blocking::connection::Builder;
use zbus::blocking::Connection;

use evensong_notifyd::event::{Event, Local};

/// The name of the original, of its objects and of its interface.
const NAME: &str = "org.corosync";
const PATH: &str = "/org/corosync";
/// Longest wait for the bus.
const PATIENCE: std::time::Duration = std::time::Duration::from_secs(5);

/// All who are told.
pub struct Tellers {
    log: SystemLog,
    /// Whether events go to the log.
    events: bool,
    /// Whether what is logged is printed too.
    print: bool,
    bus: Option<Bus>,
}

impl Tellers {
    /// Events go to the log, to the terminal, to D-Bus.
    pub fn new(events: bool, print: bool, dbus: bool) -> Tellers {
        let mut tellers = Tellers { log: SystemLog::default(), events, print, bus: dbus.then(Bus::default) };
        if let Some(complaint) = tellers.bus.as_mut().and_then(Bus::connect) {
            tellers.complain(&complaint);
        }
        tellers
    }

    /// Tells everybody.
    pub fn tell(&mut self, (event, local): (&Event, &Local)) {
        if self.events {
            let line = printable(event.line(local).to_string());
            if self.print {
                complain(&format!("[notice] {line}"));
            }
            self.log.write(line, false);
        }
        if let Some(complaint) = self.bus.as_mut().and_then(|bus| bus.tell(event, local)) {
            self.complain(&complaint);
        }
    }

    /// Tells what went wrong: to the log, and where events are printed, or this is in the foreground.
    pub fn complain(&mut self, text: &str) {
        complain(&if self.print { format!("[error] {text}") } else { text.to_owned() });
        text.lines().for_each(|line| self.log.write(printable(line), true));
    }
}

/// The system log, opened again after it was restarted.
#[derive(Default)]
struct SystemLog(Option<Logger<LoggerBackend, Formatter3164>>);

impl SystemLog {
    fn write(&mut self, line: impl Display, is_error: bool) {
        for _ in 0..2 {
            if self.0.is_none() {
                let process = "notifyd".to_owned();
                let (facility, pid) = (Facility::LOG_DAEMON, std::process::id());
                self.0 = syslog::unix(Formatter3164 { facility, hostname: None, process, pid }).ok();
            }
            // A machine without a system log has no use for this.
            let Some(log) = &mut self.0 else { return };
            let wrote = if is_error { log.err(&line) } else { log.notice(&line) };
            if wrote.is_ok() {
                return;
            }
            self.0 = None;
        }
    }
}

/// The system's bus. One that is away is looked for again with each event.
#[derive(Default)]
struct Bus {
    connection: Option<Connection>,
    /// Whether a failure has been told since the last success.
    failing: bool,
}

impl Bus {
    /// What to say, if events begin to get lost.
    fn tell(&mut self, event: &Event, local: &Local) -> Option<String> {
        let mut sent = self.connected().and_then(|bus| send(bus, event, local));
        if sent.is_err() && self.connection.take().is_some() {
            // It was that of a bus which has been restarted meanwhile.
            sent = self.connected().and_then(|bus| send(bus, event, local));
        }
        self.first_failure(sent)
    }

    fn connect(&mut self) -> Option<String> {
        let connected = self.connected().map(|_| ());
        self.first_failure(connected)
    }

    fn connected(&mut self) -> zbus::Result<&Connection> {
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => Builder::system()?.method_timeout(PATIENCE).build()?,
        };
        Ok(self.connection.insert(connection))
    }

    fn first_failure(&mut self, done: zbus::Result<()>) -> Option<String> {
        let known = std::mem::replace(&mut self.failing, done.is_err());
        done.err().filter(|_| !known).map(|error| format!("Cannot send events to D-Bus: {error}"))
    }
}

/// Signals and their arguments as the original's; those of links are called after quorum there too.
fn send(bus: &Connection, event: &Event, local: &Local) -> zbus::Result<()> {
    let (own, id, state) = (local.name.as_str(), local.node, event.state());
    let to = None::<&str>;
    match event {
        Event::Member { name, node, ip, .. } => {
            bus.emit_signal(to, PATH, NAME, "NodeStateChange", &(name, node, ip, state))
        }
        Event::Quorum { .. } => bus.emit_signal(to, PATH, NAME, "QuorumStateChange", &(own, id, state)),
        Event::Client { name, .. } => bus.emit_signal(to, PATH, NAME, "ConnectionStateChange", &(own, id, name, state)),
        Event::Link { node, link, .. } => {
            bus.emit_signal(to, PATH, NAME, "QuorumStateChange", &(own, id, node, link, state))
        }
    }
}
