//! A rate limit for log lines that clients can cause at will.

use std::time::{Duration, Instant};

/// Passes a few lines per second and counts the rest.
#[derive(Debug)]
pub struct Throttle {
    per_second: u64,
    /// The words that follow "N further" in the summary of suppressed lines.
    subject: &'static str,
    /// The start of the current one-second period.
    since: Option<Instant>,
    /// The number of lines offered in that period, including the suppressed ones.
    offered: u64,
}

impl Throttle {
    /// `subject` describes suppressed lines, as in "connections were refused".
    pub fn new(per_second: u64, subject: &'static str) -> Throttle {
        Throttle { per_second, subject, since: None, offered: 0 }
    }

    /// Calls `log` with a summary of suppressed lines if one is due, and with `text` unless it is suppressed.
    pub fn offer(&mut self, text: &str, now: Instant, mut log: impl FnMut(&str)) {
        if self.since.is_none_or(|since| now.duration_since(since) >= Duration::from_secs(1)) {
            if self.offered > self.per_second {
                log(&format!("{} further {}", self.offered - self.per_second, self.subject));
            }
            (self.since, self.offered) = (Some(now), 0);
        }
        self.offered += 1;
        if self.offered <= self.per_second {
            log(text);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn excess_lines_are_counted() {
        let (mut throttle, start, mut lines) = (Throttle::new(2, "lines"), Instant::now(), Vec::new());
        for ms in [0, 1, 2, 3, 999, 1000] {
            throttle.offer(&ms.to_string(), start + Duration::from_millis(ms), |line| lines.push(line.to_owned()));
        }
        assert_eq!(lines, ["0", "1", "3 further lines", "1000"]);
    }
}
