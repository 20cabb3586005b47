//! `make experiments`: four questions from developers' mailing lists, each about whether one change makes messaging
//! faster. They are answered on this host and without root, with the programs of the sections `evs`, `zc`, `copy` and
//! `chat`.
//!
//! Each run has daemons of its own, because a daemon keeps its luck, such as the CPU that it started on. The runs come
//! in pairs, one with the change and one without, so that a slow period of the host affects both.

mod plot;
mod questions;
mod verdict;

use crate::report::{Column, Record, Report, Row};
use crate::session::Session;
use crate::table::{host, short, value};
use questions::{Question, QUESTIONS};
use verdict::Verdict;

pub use plot::svg;
pub use verdict::PAIRS_MIN;

/// The name of the block in the manual, and the stem of the report and the plot.
pub const NAME: &str = "experiments";
pub const PROGRAMS: [&str; 4] = ["evsbench-2005", "cpgbenchzc", "evsbench", "chatbench"];

/// The number and length of the runs.
#[derive(Clone, Copy)]
pub struct Plan {
    pub pairs: usize,
    pub seconds: f64,
}

impl Plan {
    /// This leaves a slow host a third of two minutes for starting the daemons.
    pub const DEFAULT: Plan = Plan { pairs: 11, seconds: 0.4 };

    /// A rough duration of all experiments in seconds.
    pub fn estimate(self) -> f64 {
        QUESTIONS.len() as f64 * self.estimate_one()
    }

    fn estimate_one(self) -> f64 {
        const SETUP_SECONDS: f64 = 0.2;
        // A pair has two runs, and a run two message sizes.
        self.pairs as f64 * 2.0 * (2.0 * self.seconds + SETUP_SECONDS)
    }
}

/// Runs all experiments, prints each answer as it comes, and adds its rows to `report`.
pub fn run(session: &mut Session, plan: Plan, report: &mut Report) -> Result<(), String> {
    session.screen.line(&format!(
        "Four experiments, in about {:.0} s. Each figure is the median of {} runs. Keep the host idle meanwhile.",
        plan.estimate(),
        plan.pairs
    ));
    for (number, question) in (1..).zip(&QUESTIONS) {
        let Question { text, earlier, today, .. } = question;
        let title = format!("{number} of {}: {text}\n  {earlier}\n  Today: {today}", QUESTIONS.len());
        session.screen.begin(&title, plan.estimate_one());
        let rows = measure(session, question, plan, report)?;
        for row in &rows {
            let [name, without, with, difference] = cells(row);
            session
                .screen
                .line(&format!("    {name:<18} without {without:>13}   with {with:>13}   difference: {difference}"));
        }
        let record = Record { runs: plan.pairs, seconds_per_size: plan.seconds, complete: true, ..Record::default() };
        let record = Record { commit: report.commit.clone(), time: report.time, ..record };
        report.merge(question.key, record, Report { rows, ..Report::default() });
    }
    Ok(())
}

/// Returns one row for each figure. `Row::ours` has the runs with the change.
fn measure(session: &Session, question: &Question, plan: Plan, report: &mut Report) -> Result<Vec<Row>, String> {
    let new_row = |(name, unit): &(&str, &str)| Row::new(question.key, name, unit, "without");
    let mut rows = Vec::from_iter(question.figures.iter().map(new_row));
    for pair in 0..plan.pairs {
        // The order alternates, so that neither side always follows the other.
        for has_change in [pair % 2 == 0, pair % 2 != 0] {
            let column = if has_change { Column::Ours } else { Column::Reference };
            session.sample(&mut rows, column, report, || (question.run)(session, has_change, plan.seconds))?;
            if let Some(failure) = report.notes.pop() {
                return Err(failure);
            }
        }
    }
    rows.iter_mut().for_each(|row| row.ratio = row.ours.ratio_to(&row.reference));
    Ok(rows)
}

/// A row's name, its figures without and with the change, and the difference.
fn cells(row: &Row) -> [String; 4] {
    let percent = || short(100.0 * (row.ratio.unwrap_or(1.0) - 1.0).abs());
    let difference = match Verdict::of(&row.ours.values, &row.reference.values) {
        Verdict::Higher => format!("{} % more", percent()),
        Verdict::Lower => format!("{} % less", percent()),
        Verdict::Noise => "none".to_owned(),
    };
    [row.name.clone(), value(&row.reference, &row.unit), value(&row.ours, &row.unit), difference]
}

/// The questions and their answers, for the manual. It shows no rates, because the sections of the benchmark have those
/// of the same programs, from longer runs.
pub fn markdown(report: &Report) -> String {
    let mut text = "| question | setup | difference with the change |\n|---|---|---|\n".to_owned();
    for question in &QUESTIONS {
        let mut answers = Vec::new();
        for row in report.rows_of(question.key) {
            let [name, _, _, difference] = cells(row);
            let figure = if row.unit == "msg/s" { format!("rate with {name}") } else { name };
            answers.push(format!("{figure}: {difference}"));
        }
        text += &format!("| {} | {} | {} |\n", question.text, question.today, answers.join("; "));
    }
    text + &format!("\nMeasured at commit {} on {}.\n", report.commit, host(&report.machine))
}
