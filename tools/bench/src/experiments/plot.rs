//! Draws the experiments' rates as ratios: one line for each figure, with one dot for each pair of runs.

use super::questions::QUESTIONS;
use super::verdict::Verdict;
use crate::plot::{header, text, COLOURS};
use crate::report::{Report, Row};

const WIDTH: f64 = 720.0;
/// The edges of the plotting area.
const LEFT: f64 = 110.0;
const RIGHT: f64 = WIDTH - 30.0;
const TOP: f64 = 36.0;
const LINE_HEIGHT: f64 = 24.0;
const TICKS: [f64; 7] = [0.25, 0.5, 0.75, 1.0, 1.5, 2.0, 4.0];

/// The position of a ratio on a logarithmic axis. A ratio beyond the axis is drawn at its end.
fn x(ratio: f64) -> f64 {
    let (low, high) = (TICKS[0], TICKS[TICKS.len() - 1]);
    LEFT + (ratio.clamp(low, high) / low).ln() / (high / low).ln() * (RIGHT - LEFT)
}

pub fn svg(report: &Report) -> String {
    let (mut lines, mut y) = (String::new(), TOP);
    for question in &QUESTIONS {
        y += LINE_HEIGHT;
        lines += &text(12.0, y, "font-weight='bold'", question.text);
        for row in report.rows_of(question.key).filter(|row| row.unit == "msg/s") {
            y += LINE_HEIGHT;
            lines += &line(row, y);
        }
    }
    let bottom = y + LINE_HEIGHT / 2.0;
    let mut svg = header(WIDTH, bottom + 48.0);
    svg += &text(12.0, 22.0, "font-size='15'", "Each dot is a pair of runs; grey means no difference");
    for tick in TICKS {
        let colour = if tick == 1.0 { "#333" } else { "#ddd" };
        svg += &format!("<path d='M{:.1} {TOP}V{bottom}' stroke='{colour}'/>\n", x(tick));
        svg += &text(x(tick), bottom + 17.0, "text-anchor='middle'", &tick.to_string());
    }
    svg += &text(x(1.0), bottom + 37.0, "text-anchor='middle'", "rate with the change, divided by the rate without");
    svg + &lines + "</svg>\n"
}

fn line(row: &Row, y: f64) -> String {
    let colour = match Verdict::of(&row.ours.values, &row.reference.values) {
        Verdict::Higher => COLOURS[0],
        Verdict::Lower => COLOURS[1],
        Verdict::Noise => "#777",
    };
    let dot = |(with, without): (&f64, &f64)| {
        format!("<circle cx='{:.1}' cy='{:.1}' r='4' fill='{colour}' opacity='0.6'/>\n", x(with / without), y - 4.0)
    };
    let dots = String::from_iter(row.ours.values.iter().zip(&row.reference.values).map(dot));
    text(LEFT - 14.0, y, "text-anchor='end'", &row.name) + &dots
}
