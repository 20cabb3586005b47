//! Runs one benchmark program to completion, passing on its text output and collecting its JSON output.

use std::time::{Duration, Instant};

use evensong_lab::Program;
use serde_json::Value;

use crate::interrupt::Interrupt;

/// Runs a program for at most `limit`. Lines that are JSON objects are returned; all others go to `on_line` at once.
pub fn run(
    program: Program,
    limit: Duration,
    interrupt: &Interrupt,
    mut on_line: impl FnMut(&str),
) -> Result<Vec<Value>, String> {
    let deadline = Instant::now() + limit;
    let mut running = program.timeout(limit).spawn();
    let mut values = Vec::new();
    let mut take = |line: &str| match serde_json::from_str::<Value>(line) {
        Ok(value) if value.is_object() => values.push(value),
        _ => on_line(line),
    };
    while running.ended().is_none() {
        interrupt.check()?;
        if Instant::now() >= deadline {
            return Err(format!("no result within {} s", limit.as_secs()));
        }
        match running.line_within(Duration::from_millis(100)) {
            Some(line) => take(&line),
            None => std::thread::sleep(Duration::from_millis(1)),
        }
    }
    running.forget();
    let done = running.finish();
    done.stdout.lines().for_each(take);
    match done.status.filter(|status| !status.success()) {
        Some(status) => Err(format!("{} ({status})", done.stderr.lines().next().unwrap_or("failed"))),
        None => Ok(values),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str, limit: Duration, on_line: impl FnMut(&str)) -> Result<Vec<Value>, String> {
        let interrupt = Interrupt::watch().expect("signals can be watched");
        run(Program::new("sh").args(["-c", script]), limit, &interrupt, on_line)
    }

    #[test]
    fn text_and_json_lines_are_separated() {
        let mut seen = Vec::new();
        let script = "echo 12 messages; echo '{\"per_second\": 4.5}'";
        let values = shell(script, Duration::from_secs(10), |line| seen.push(line.to_owned()));
        assert_eq!(values.expect("the script succeeds")[0]["per_second"], 4.5);
        assert_eq!(seen, ["12 messages"]);
    }

    #[test]
    fn a_failed_or_timed_out_program_gives_an_error() {
        let error = shell("echo why >&2; exit 3", Duration::from_secs(10), |_| {}).expect_err("the script fails");
        assert!(error.contains("why"), "{error}");
        let error = shell("sleep 60", Duration::from_millis(50), |_| {}).expect_err("the script times out");
        assert!(error.contains("no result within"), "{error}");
    }
}
