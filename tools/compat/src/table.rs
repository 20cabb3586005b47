//! The facts: which library has which function, in the originals and here.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// How a function is served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// As in the original.
    Works,
    /// Succeeds without doing anything, for this reason.
    NoEffect(String),
    /// Exported so that programs load, but always fails.
    Refuses(String),
    /// Not at all.
    Missing,
}

/// One library, by its soname.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Library {
    /// First and last release that had it.
    pub releases: String,
    /// Whether it is here.
    pub is_served: bool,
    /// Its functions.
    pub functions: BTreeMap<String, State>,
}

/// `libcpg` to number of the soname to library.
pub type Families = BTreeMap<String, BTreeMap<u32, Library>>;

/// Reads everything.
pub fn read(root: &Path) -> Result<Families, String> {
    let mut families = Families::new();
    let mut releases = BTreeMap::<String, Vec<String>>::new();
    for columns in rows(&root.join("ffi/abi/originals.tsv"))? {
        let [soname, function, _, first, last] = &columns[..] else {
            return Err(format!("originals.tsv: five columns expected: {}", columns.join(" ")));
        };
        let library = of(&mut families, soname)?;
        let releases = releases.entry(soname.clone()).or_default();
        releases.extend([first.clone(), last.clone()]);
        library.releases = span(releases);
        library.functions.insert(function.clone(), State::Missing);
    }
    for columns in rows(&root.join("ffi/abi/libraries.tsv"))? {
        let [_, _, _, soname, _, _, directory, ..] = &columns[..] else {
            return Err(format!("libraries.tsv: seven columns expected: {}", columns.join(" ")));
        };
        let stem = soname.split(".so.").next().unwrap_or(soname);
        let path = root.join(directory).join(format!("{stem}.versions"));
        let text = fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        let library = of(&mut families, soname)?;
        library.is_served = true;
        library.functions.extend(served(&text));
    }
    Ok(families)
}

/// The functions of a `.versions` list with what is said of them.
fn served(text: &str) -> impl Iterator<Item = (String, State)> + '_ {
    // Our own node comes last, and holds only aliases.
    text.lines().take_while(|line| !line.starts_with("EVENSONG_")).filter_map(|line| {
        let (name, note) = line.split_once(';')?;
        let name = name.trim();
        let is_name = !name.is_empty() && name.bytes().all(|byte| byte == b'_' || byte.is_ascii_alphanumeric());
        let note = note.split_once('#').map(|(_, note)| note.trim().to_owned());
        let state = match note {
            None => State::Works,
            Some(note) if note.starts_with("no effect") => State::NoEffect(note),
            Some(note) => State::Refuses(note),
        };
        is_name.then(|| (name.to_owned(), state))
    })
}

fn rows(path: &Path) -> Result<Vec<Vec<String>>, String> {
    let text = fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
    let rows = text.lines().filter(|line| !line.starts_with('#') && !line.is_empty());
    Ok(rows.map(|row| row.split('\t').map(str::to_owned).collect()).collect())
}

fn of<'a>(families: &'a mut Families, soname: &str) -> Result<&'a mut Library, String> {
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

/// "openais 0.73 to 0.78": the project once.
fn last_part<'a>(first: &str, last: &'a str) -> &'a str {
    match (first.split_once(' '), last.split_once(' ')) {
        (Some((project, _)), Some((same, release))) if project == same => release,
        _ => last,
    }
}

/// Order of releases: by project, then by the numbers.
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
    fn notes_of_a_list_become_states() {
        let text = "# head; of the file\nX_1.0 {\n  a;\n  b;  # answers 19: gone\n};\n";
        let states: Vec<_> = served(text).collect();
        let noted = State::Refuses("answers 19: gone".to_owned());
        assert_eq!(states, [("a".to_owned(), State::Works), ("b".to_owned(), noted)]);
    }

    #[test]
    fn the_whole_life_of_a_library_is_told() {
        let releases = ["openais 0.80.2", "openais 0.79", "openais 0.80.6", "corosync 0.94"].map(str::to_owned);
        assert_eq!(span(&releases[..3]), "openais 0.79 to 0.80.6");
        assert_eq!(span(&releases), "openais 0.79 to corosync 0.94");
    }
}
