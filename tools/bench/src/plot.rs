//! Draws the results of a section as an SVG grid of panels, from the rows that have a plot position. Each error bar
//! spans the lowest to the highest run.

use crate::report::Report;
use crate::section::Section;

const WIDTH: f64 = 460.0;
const HEIGHT: f64 = 300.0;
/// The edges of the plotting area within a panel.
const LEFT: f64 = 66.0;
const RIGHT: f64 = WIDTH - 24.0;
const TOP: f64 = 30.0;
const BOTTOM: f64 = HEIGHT - 50.0;
const TITLE_HEIGHT: f64 = 36.0;
const LEGEND_WIDTH: f64 = 200.0;
const LEGEND_HEIGHT: f64 = 18.0;
/// The Okabe-Ito palette, which colour-blind readers can tell apart.
pub const COLOURS: [&str; 7] = ["#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#000000"];

/// The x axis of a plot. The y axis is chosen automatically: it is logarithmic if a panel's values span more than a
/// factor of ten, and otherwise starts at zero.
#[derive(Clone, Copy)]
pub struct Axis {
    pub label: &'static str,
    pub logarithmic: bool,
}

impl Axis {
    pub const BYTES: Axis = Axis { label: "bytes per write", logarithmic: true };
}

struct Point<'a> {
    panel: &'a str,
    line: &'a str,
    unit: &'a str,
    x: f64,
    y: f64,
    /// The lowest and the highest run.
    range: [f64; 2],
}

/// The plot, or none if there is nothing to draw.
pub fn svg(report: &Report, section: Section) -> Option<String> {
    let axis = section.spec().axis?;
    let mut points = Vec::new();
    for row in report.rows_of(section.key()) {
        let Some(at) = &row.plot else { continue };
        for (line, samples) in
            [(&*at.line, &row.ours), (&*row.reference_name, &row.reference), ("baseline", &row.baseline)]
        {
            let Some(y) = samples.value().filter(|y| *y > 0.0) else { continue };
            let (unit, scale) = match &*row.unit {
                "ms" => ("s", 1e-3),
                "KiB" => ("MiB", 1.0 / 1024.0),
                unit => (unit, 1.0),
            };
            let (low, high) = samples.range();
            let range = [if low > 0.0 { low } else { y }, high].map(|value| value * scale);
            points.push(Point { panel: &at.panel, line, unit, x: at.x.max(1) as f64, y: y * scale, range });
        }
    }
    if points.is_empty() {
        return None;
    }
    let (panels, lines) = (distinct(points.iter().map(|p| p.panel)), distinct(points.iter().map(|p| p.line)));
    points.sort_by(|a, b| a.x.total_cmp(&b.x));
    let columns = panels.len().min(2);
    let top = TITLE_HEIGHT + LEGEND_HEIGHT * lines.len().div_ceil(2 * columns) as f64;
    let (width, height) = (WIDTH * columns as f64, top + HEIGHT * panels.len().div_ceil(columns) as f64);
    let mut svg = header(width, height);
    svg += &text(12.0, 22.0, "font-size='15'", section.spec().title);
    for (index, (line, colour)) in lines.iter().zip(COLOURS.iter().cycle()).enumerate() {
        let x = LEFT + LEGEND_WIDTH * (index % (2 * columns)) as f64;
        let y = TITLE_HEIGHT + 8.0 + LEGEND_HEIGHT * (index / (2 * columns)) as f64;
        svg += &format!("<path d='M{x} {y}h20' stroke='{colour}' stroke-width='3'/>\n");
        svg += &text(x + 26.0, y + 4.0, "", line);
    }
    for (index, title) in panels.iter().enumerate() {
        let (x, y) = (WIDTH * (index % columns) as f64, top + HEIGHT * (index / columns) as f64);
        let own: Vec<&Point> = points.iter().filter(|point| point.panel == *title).collect();
        svg += &format!("<g transform='translate({x} {y})'>\n{}</g>\n", panel(&own, &lines, axis));
    }
    Some(svg + "</svg>\n")
}

/// The start of an SVG file with a white background.
pub fn header(width: f64, height: f64) -> String {
    format!(
        "<svg xmlns='http://www.w3.org/2000/svg' width='{width}' height='{height}' viewBox='0 0 {width} {height}' \
         font-family='sans-serif' font-size='12'>\n<rect width='100%' height='100%' fill='white'/>\n"
    )
}

/// The different items, in the order of their first appearance.
pub fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut seen = Vec::new();
    for item in items {
        if !seen.contains(&item) {
            seen.push(item);
        }
    }
    seen
}

/// Draws one panel. `points` must not be empty, and must be sorted by x.
fn panel(points: &[&Point], lines: &[&str], axis: Axis) -> String {
    let xs = distinct(points.iter().map(|point| point.x));
    let x_scale = match xs.len() {
        2..=5 => Scale { ticks: xs, logarithmic: axis.logarithmic },
        count => Scale::around(xs[0], xs[count - 1], axis.logarithmic),
    };
    let (low, high) = points.iter().fold((f64::MAX, 0.0), |(low, high), p| (p.range[0].min(low), p.range[1].max(high)));
    let y_scale = Scale::around(low, high, high > 10.0 * low);
    let x = |value| LEFT + x_scale.fraction(value) * (RIGHT - LEFT);
    let y = |value| BOTTOM - y_scale.fraction(value) * (BOTTOM - TOP);

    let mut svg = text(LEFT, TOP - 10.0, "font-weight='bold'", points[0].panel);
    for &tick in &x_scale.ticks {
        svg += &format!("<path d='M{:.1} {TOP}V{BOTTOM}' stroke='#ddd'/>\n", x(tick));
        svg += &text(x(tick), BOTTOM + 17.0, "text-anchor='middle'", &tick_label(tick));
    }
    for &tick in &y_scale.ticks {
        svg += &format!("<path d='M{LEFT} {:.1}H{RIGHT}' stroke='#ddd'/>\n", y(tick));
        svg += &text(LEFT - 7.0, y(tick) + 4.0, "text-anchor='end'", &tick_label(tick));
    }
    svg += &format!("<path d='M{LEFT} {TOP}V{BOTTOM}H{RIGHT}' fill='none' stroke='#333'/>\n");
    svg += &text((LEFT + RIGHT) / 2.0, BOTTOM + 35.0, "text-anchor='middle'", axis.label);
    svg += &text(-(TOP + BOTTOM) / 2.0, 15.0, "text-anchor='middle' transform='rotate(-90)'", points[0].unit);
    for (line, colour) in lines.iter().zip(COLOURS.iter().cycle()) {
        let path = distinct(points.iter().filter(|point| point.line == *line).map(|point| (x(point.x), y(point.y))));
        if !path.is_empty() {
            let list = Vec::from_iter(path.iter().map(|(x, y)| format!("{x:.1},{y:.1}"))).join(" ");
            svg += &format!("<polyline points='{list}' fill='none' stroke='{colour}' stroke-width='2'/>\n");
        }
        for Point { x: at, range: [low, high], .. } in points.iter().filter(|point| point.line == *line) {
            let (left, low, high) = (x(*at) - 4.0, y(*low), y(*high));
            svg += &format!("<path d='M{left:.1} {low:.1}h8m-4 0V{high:.1}m-4 0h8' fill='none' stroke='{colour}'/>\n");
        }
        for (x, y) in path.iter().filter(|_| path.len() < 20) {
            svg += &format!("<circle cx='{x:.1}' cy='{y:.1}' r='3' fill='{colour}'/>\n");
        }
    }
    svg
}

/// An axis that runs from its first tick to its last.
struct Scale {
    ticks: Vec<f64>,
    logarithmic: bool,
}

impl Scale {
    /// Returns a scale whose ticks are round numbers that enclose `low` and `high`. Both must be positive.
    fn around(low: f64, high: f64, logarithmic: bool) -> Scale {
        let ticks = if logarithmic {
            let first = low.log10().floor() as i32;
            (first..=(high.log10().ceil() as i32).max(first + 1)).map(|decade| 10_f64.powi(decade)).collect()
        } else {
            let decade = 10_f64.powf(high.log10().floor());
            let step = decade * [0.2, 0.5, 1.0].into_iter().find(|step| high <= 7.0 * step * decade).unwrap_or(2.0);
            (0..=(high / step).ceil() as u32).map(|index| f64::from(index) * step).collect()
        };
        Scale { ticks, logarithmic }
    }

    fn fraction(&self, value: f64) -> f64 {
        let [first, last, value] =
            [self.ticks[0], self.ticks[self.ticks.len() - 1], value].map(|v| if self.logarithmic { v.ln() } else { v });
        (value - first) / (last - first)
    }
}

fn tick_label(value: f64) -> String {
    let (unit, suffix) =
        [(1e9, " G"), (1e6, " M"), (1e3, " k")].into_iter().find(|(unit, _)| value >= *unit).unwrap_or((1.0, ""));
    let precision = if value < 1.0 { 1e6 } else { 10.0 };
    format!("{}{suffix}", (value / unit * precision).round() / precision)
}

pub fn text(x: f64, y: f64, attributes: &str, content: &str) -> String {
    format!("<text x='{x:.1}' y='{y:.1}' {attributes}>{}</text>\n", content.replace('&', "&amp;").replace('<', "&lt;"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Row;

    #[test]
    fn both_lines_are_drawn_and_labels_are_escaped() {
        let mut report = Report::default();
        assert!(svg(&report, Section::Cpg).is_none());
        for (size, ours, theirs) in [(64, 8e6, 3e5), (1_000_000, 1.6e4, 230.0)] {
            let mut row = Row::new("cpg", "", "msg/s", "corosync").plotted("a<b", "evensong", size);
            row.ours.push(ours);
            row.reference.push(theirs);
            report.rows.push(row);
        }
        let text = svg(&report, Section::Cpg).expect("a plot");
        assert_eq!(["<polyline", "<circle", "a&lt;b"].map(|part| text.matches(part).count()), [2, 4, 1]);
    }

    #[test]
    fn values_stay_within_the_frame() {
        for (low, high) in [(230.0, 8e6), (100.0, 100.0), (0.03, 0.9), (1.0, 49_001.0)] {
            for scale in [false, true].map(|logarithmic| Scale::around(low, high, logarithmic)) {
                assert!(scale.fraction(low) >= 0.0 && scale.fraction(high) <= 1.0, "{:?}", scale.ticks);
            }
        }
    }
}
