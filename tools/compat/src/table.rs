//! Reads which functions each library exports upstream, and which of them evensong implements.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The state of a function in evensong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// Implemented.
    Works,
    /// Exported so that programs load, but always fails or has no effect. The text is its comment in the `.versions`
    /// file.
    Stub(String),
    /// Not exported.
    Missing,
}

/// One library, by its soname.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Library {
    /// The first and last upstream release with this soname.
    pub releases: String,
    /// Whether evensong provides it.
    pub is_served: bool,
    /// Its functions.
    pub functions: BTreeMap<String, State>,
}

/// The libraries by family name, such as `libcpg`, and then by the number in the soname.
pub type Families = BTreeMap<String, BTreeMap<u32, Library>>;

/// Reads `upstream.tsv`, `libraries.tsv` and the `.versions` file of each library.
pub fn read(root: &Path) -> Result<Families, String> {
    let mut families = Families::new();
    let mut releases = BTreeMap::<String, Vec<String>>::new();
    for columns in rows(&root.join("ffi/abi/upstream.tsv"))? {
        let [soname, function, _, first, last] = &columns[..] else {
            return Err(format!("upstream.tsv: five columns expected: {}", columns.join(" ")));
        };
        let library = entry(&mut families, soname)?;
        let releases = releases.entry(soname.clone()).or_default();
        releases.extend([first.clone(), last.clone()]);
        library.releases = span(releases);
        library.functions.insert(function.clone(), State::Missing);
    }
    for columns in rows(&root.join("ffi/abi/libraries.tsv"))? {
        let [_, _, _, soname, _, _, directory, ..] = &columns[..] else {
            return Err(format!("libraries.tsv: seven columns expected: {}", columns.join(" ")));
        };
        // Evensong's own libraries have no upstream to be compared with.
        if soname.starts_with("libevensong_") {
            continue;
        }
        let stem = soname.split(".so.").next().unwrap_or(soname);
        let path = root.join(directory).join(format!("{stem}.versions"));
        let text = fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        let library = entry(&mut families, soname)?;
        library.is_served = true;
        library.functions.extend(served(&text));
    }
    Ok(families)
}

/// Returns the functions of a `.versions` file, each with the state that its comment gives.
fn served(text: &str) -> impl Iterator<Item = (String, State)> + '_ {
    // The EVENSONG_ version node comes last, and holds only aliases.
    text.lines().take_while(|line| !line.starts_with("EVENSONG_")).filter_map(|line| {
        let (name, note) = line.split_once(';')?;
        let name = name.trim();
        let is_name = !name.is_empty() && name.bytes().all(|byte| byte == b'_' || byte.is_ascii_alphanumeric());
        let note = note.split_once('#').map(|(_, note)| note.trim().to_owned());
        let state = match note {
            None => State::Works,
            Some(note) => State::Stub(note),
        };
        is_name.then(|| (name.to_owned(), state))
    })
}

fn rows(path: &Path) -> Result<Vec<Vec<String>>, String> {
    let text = fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
    let rows = text.lines().filter(|line| !line.starts_with('#') && !line.is_empty());
    Ok(rows.map(|row| row.split('\t').map(str::to_owned).collect()).collect())
}

fn entry<'a>(families: &'a mut Families, soname: &str) -> Result<&'a mut Library, String> {
    let parts = soname.split_once(".so.").and_then(|(family, number)| Some((family, number.parse().ok()?)));
    let (family, number) = parts.ok_or_else(|| format!("{soname}: not a soname"))?;
    Ok(families.entry(family.to_owned()).or_default().entry(number).or_default())
}

/// The range from the earliest to the latest of some releases.
fn span(releases: &[String]) -> String {
    let by_age = |release: &&String| key(release);
    match (releases.iter().min_by_key(by_age), releases.iter().max_by_key(by_age)) {
        (Some(first), Some(last)) if first != last => format!("{first} to {}", last_part(first, last)),
        (first, _) => first.cloned().unwrap_or_default(),
    }
}

/// Omits the project name from `last` if `first` has the same one, as in "openais 0.73 to 0.78".
fn last_part<'a>(first: &str, last: &'a str) -> &'a str {
    match (first.split_once(' '), last.split_once(' ')) {
        (Some((project, _)), Some((same, release))) if project == same => release,
        _ => last,
    }
}

/// The sort key of a release: openais before corosync, then by version number.
fn key(release: &str) -> (bool, Vec<u32>) {
    let mut words = release.split(' ');
    let is_later = words.next() == Some("corosync");
    let number = words.next().unwrap_or_default();
    (is_later, number.split('.').filter_map(|part| part.parse().ok()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_in_a_versions_file_become_states() {
        let text = "# head; of the file\nX_1.0 {\n  a;\n  b;  # answers 19: gone\n};\n";
        let states: Vec<_> = served(text).collect();
        let noted = State::Stub("answers 19: gone".to_owned());
        assert_eq!(states, [("a".to_owned(), State::Works), ("b".to_owned(), noted)]);
    }

    #[test]
    fn the_release_range_spans_both_projects() {
        let releases = ["openais 0.80.2", "openais 0.79", "openais 0.80.6", "corosync 0.94"].map(str::to_owned);
        assert_eq!(span(&releases[..3]), "openais 0.79 to 0.80.6");
        assert_eq!(span(&releases), "openais 0.79 to corosync 0.94");
    }
}
