//! The console output during a benchmark: the programs' result lines, and below them a progress line if standard error
//! is a terminal.

use std::io::{self, IsTerminal, Write};
use std::time::Instant;

/// The terminal.
pub struct Screen {
    terminal: bool,
    /// Whether the lines of single runs are shown.
    shows_details: bool,
    /// When the current section began.
    started: Instant,
    /// The estimated seconds of the current section.
    current: f64,
    /// The estimated seconds of the whole session.
    total: f64,
    /// The estimated seconds of the sections that are done.
    done: f64,
}

impl Screen {
    /// `total` is the estimated duration of the session in seconds.
    pub fn new(total: f64) -> Screen {
        Screen {
            terminal: io::stderr().is_terminal(),
            shows_details: true,
            started: Instant::now(),
            current: 0.0,
            total,
            done: 0.0,
        }
    }

    /// The same screen, without the lines of single runs.
    pub fn brief(self) -> Screen {
        Screen { shows_details: false, ..self }
    }

    /// Prints a line about a single run.
    pub fn detail(&self, text: &str) {
        if self.shows_details {
            self.line(text);
        }
    }

    /// Prints a permanent line.
    pub fn line(&self, text: &str) {
        self.clear();
        // Ignore errors, so that a closed pipe does not end the measurement.
        writeln!(io::stdout(), "{text}").ok();
        io::stdout().flush().ok();
    }

    /// Shows the current activity in the progress line.
    pub fn now(&self, text: &str) {
        if !self.terminal {
            return;
        }
        let done = self.done + self.started.elapsed().as_secs_f64().min(self.current);
        let left = (self.total - done).max(0.0);
        let percent = 100.0 * done / self.total.max(0.1);
        let left = if left >= 90.0 { format!("{:.0} min", left / 60.0) } else { format!("{left:.0} s") };
        write!(io::stderr(), "\r\x1b[2K[{percent:3.0} %, {left} left] {text}").ok();
        io::stderr().flush().ok();
    }

    /// Starts a section of about this many seconds.
    pub fn begin(&mut self, title: &str, seconds: f64) {
        self.line(&format!("\n{title}"));
        self.done += self.current;
        (self.started, self.current) = (Instant::now(), seconds);
    }

    /// Erases the progress line.
    pub fn clear(&self) {
        if self.terminal {
            write!(io::stderr(), "\r\x1b[2K").ok();
        }
    }
}
