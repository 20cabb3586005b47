//! Saves and loads benchmark reports, and generates the documentation's tables and plots from the published report.
//!
//! In a page, the text between `<!-- bench:NAME -->` and `<!-- /bench -->` is generated. NAME is one of these:
//!
//! - the name of a table in [`summary`];
//! - `results-KEY`, for the other selected rows of the section KEY, with its method, commit and machine;
//! - `other-results`, for the sections that are published only on request;
//! - `experiments`, which shows a report of its own;
//! - the key of a section, for its plot.

use std::fs;
use std::path::{Path, PathBuf};

use crate::report::Report;
use crate::section::Section;
use crate::{experiments, plot, reference, summary, table};

/// The directory of the published report and its plots, in the source tree.
pub const PUBLISHED: &str = "docs/reference/performance";
pub const JSON: &str = "bench.json";
const REFERENCE_PAGE: &str = "docs/reference/BENCHMARKS.md";
const PAGES: [&str; 3] = ["docs/concepts/PERFORMANCE.md", REFERENCE_PAGE, "README.md"];
const BEGIN: &str = "<!-- bench:";
const END: &str = "<!-- /bench -->";

/// Paths and their contents.
type Files = Vec<(PathBuf, String)>;

fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(|e| format!("{}: {e}", path.display()))
}

pub fn load(path: &Path) -> Result<Report, String> {
    serde_json::from_str(&read(path)?).map_err(|e| format!("{}: {e}", path.display()))
}

fn write(files: Files) -> Result<(), String> {
    files.into_iter().try_for_each(|(path, text)| {
        let created = path.parent().map_or(Ok(()), fs::create_dir_all);
        created.and_then(|()| fs::write(&path, text)).map_err(|e| format!("{}: {e}", path.display()))
    })
}

fn plots(report: &Report, directory: &Path) -> Files {
    let file = |section: Section| Some((directory.join(format!("{}.svg", section.key())), plot::svg(report, section)?));
    Section::all().filter_map(file).collect()
}

/// Writes the JSON, the tables and the plots.
pub fn save(report: &Report, directory: &Path) -> Result<(), String> {
    let json = serde_json::to_string_pretty(report).map_err(|e| e.to_string())?;
    let mut files = vec![(directory.join(JSON), json), (directory.join("bench.md"), table::markdown(report))];
    let main_plot = plot::svg(report, Section::Cpg).or_else(|| plot::svg(report, Section::Series));
    files.extend(main_plot.map(|svg| (directory.join("bench.svg"), svg)));
    files.extend(plots(report, directory));
    write(files)
}

/// Writes the JSON and the plot of the experiments.
pub fn save_experiments(report: &Report, directory: &Path) -> Result<(), String> {
    let path = directory.join(experiments::NAME);
    write(vec![
        (path.with_extension("json"), json_by_rows(report)?),
        (path.with_extension("svg"), experiments::svg(report)),
    ])
}

/// A report as JSON with one row per line, for readable diffs.
fn json_by_rows(report: &Report) -> Result<String, String> {
    let json = serde_json::to_string(report).map_err(|e| e.to_string())?;
    Ok(json.replace("{\"section\":", "\n{\"section\":") + "\n")
}

/// Makes `report` the published report, and regenerates the documentation. Paths within `root` are made relative.
pub fn publish(report: &Report, root: &Path) -> Result<(), String> {
    let json = json_by_rows(report)?.replace(&format!("\"{}/", root.display()), "\"");
    write(vec![(root.join(PUBLISHED).join(JSON), json)])?;
    update_docs(root)
}

/// Regenerates the pages and plots from the published report.
pub fn update_docs(root: &Path) -> Result<(), String> {
    write(docs(root)?)
}

/// Generates the pages, and the plots that `docs/concepts/PERFORMANCE.md` shows, without writing them.
fn docs(root: &Path) -> Result<Files, String> {
    let report = load(&root.join(PUBLISHED).join(JSON))?.for_readers();
    let answers_path = root.join(PUBLISHED).join(experiments::NAME);
    let answers = load(&answers_path.with_extension("json"))?;
    let mut files = Files::new();
    for page in PAGES {
        let path = root.join(page);
        let text = fill(&read(&path)?, &report, &answers).map_err(|why| format!("{page}: {why}"))?;
        files.push((path, text));
    }
    let is_shown = |(plot, _): &(PathBuf, String)| {
        plot.file_name().is_some_and(|name| files[0].1.contains(&format!("/{})", name.to_string_lossy())))
    };
    let plots = Vec::from_iter(plots(&report, &root.join(PUBLISHED)).into_iter().filter(is_shown));
    files.extend(plots);
    files.push((answers_path.with_extension("svg"), experiments::svg(&answers)));
    Ok(files)
}

/// Replaces the blocks of a page. `answers` is the report of the experiments.
fn fill(page: &str, report: &Report, answers: &Report) -> Result<String, String> {
    let mut parts = page.split(BEGIN);
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let name = part.split(' ').next().unwrap_or_default();
        let (_, rest) = part.split_once(END).ok_or_else(|| format!("block {name} does not end with {END}"))?;
        let body = if name == experiments::NAME { experiments::markdown(answers) } else { block(name, report)? };
        text += &format!("{BEGIN}{name} -->\n\n{}\n\n{END}{rest}", body.trim());
    }
    Ok(text)
}

fn block(name: &str, report: &Report) -> Result<String, String> {
    if let Some(table) = summary::markdown(name, report) {
        return Ok(table);
    }
    if name == "other-results" {
        return Ok(reference::other_sections(report));
    }
    let find = |key: &str| {
        Section::all().find(|section| section.key() == key).ok_or_else(|| format!("there is no block {name}"))
    };
    if let Some(key) = name.strip_prefix("results-") {
        return Ok(reference::section(report, find(key)?));
    }
    let section = find(name)?;
    if plot::svg(report, section).is_none() {
        return Ok("Not measured in this result set.".to_owned());
    }
    Ok(format!("![{}](../reference/performance/{name}.svg)", section.spec().title))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_documentation_shows_the_published_report() {
        let root = evensong_lab::stage::root();
        for (path, text) in docs(&root).expect("a published report") {
            assert!(read(&path) == Ok(text), "{} is out of date: run `make bench-docs`", path.display());
        }
    }

    #[test]
    fn the_reference_page_has_one_block_for_each_published_section() {
        let page = read(&evensong_lab::stage::root().join(REFERENCE_PAGE)).expect("the reference page");
        for section in Section::all() {
            let blocks = page.matches(&format!("{BEGIN}results-{} ", section.key())).count();
            let is_published = section.runs_at(crate::section::Level::Publish);
            assert_eq!(blocks, usize::from(is_published), "{}", section.key());
        }
    }

    #[test]
    fn the_replica_block_has_the_method_beside_the_figures() {
        let mut report = Report::default();
        let mut row = crate::report::Row::new("replica", "one update on disk", "us", "");
        row.ours.push(250.0);
        let record = crate::report::Record { method: Some("On ext4".to_owned()), ..Default::default() };
        report.merge("replica", record, Report { rows: vec![row], ..Report::default() });
        let text = block("results-replica", &report).expect("a known block");
        assert!(text.contains("| one update on disk | 250 µs |\n\nOn ext4;"), "{text}");
    }

    #[test]
    fn only_well_formed_blocks_are_replaced() {
        let fill = |page: &str| fill(page, &Report::default(), &Report::default());
        let filled = "a\n<!-- bench:cpg -->\n\nNot measured in this result set.\n\n<!-- /bench -->\nb";
        assert_eq!(fill("a\n<!-- bench:cpg -->old<!-- /bench -->\nb").as_deref(), Ok(filled));
        assert!(fill("<!-- bench:cpg --> prose <!-- bench:lat --><!-- /bench -->").is_err());
        assert!(fill("<!-- bench:typo --><!-- /bench -->").is_err());
    }
}
