//! Composes the manual pages of one library from its C header: an overview, and a page for each function.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::declarations::{parse, Declaration, Kind};
use super::libraries::Library;
use super::roff::Roff;
use super::{examples, notes};

/// A library with the contents of its header.
pub struct Api {
    library: &'static Library,
    /// The first line of the header's comment, up to the colon.
    title: String,
    functions: Vec<Declaration>,
    /// The types and constants of the header, and of the headers that it includes.
    definitions: Vec<Declaration>,
    examples: PathBuf,
}

impl Api {
    /// Reads the library's header in the tree at `root`.
    pub fn read(root: &Path, library: &'static Library) -> Result<Api, String> {
        let include = root.join("include");
        let path = include.join(library.header);
        let header = std::fs::read_to_string(&path).map_err(|error| format!("{}: {error}", library.header))?;
        let (mut functions, mut definitions): (Vec<_>, Vec<_>) =
            parse(&header).into_iter().partition(|declaration| declaration.kind == Kind::Function);
        let mut headers = header.clone();
        for name in header.lines().filter_map(|line| line.strip_prefix("#include ")) {
            let name = name.trim_matches(['<', '>', '"']);
            // Look below `include` and beside the header. System headers are in neither place, and are skipped.
            let text = [include.join(name), path.with_file_name(name)].map(std::fs::read_to_string);
            let text = text.into_iter().flatten().next().unwrap_or_default();
            definitions.extend(parse(&text).into_iter().filter(|declaration| declaration.kind != Kind::Function));
            headers += &text;
        }
        functions.iter_mut().chain(&mut definitions).for_each(|declaration| declaration.prefer_typedefs(&headers));
        let title = header.lines().find_map(|line| line.strip_prefix(" * ")?.split(':').next()).unwrap_or_default();
        Ok(Api { library, title: title.to_owned(), functions, definitions, examples: root.join("examples") })
    }

    /// The name and the roff source of each page.
    pub fn pages(&self) -> Result<Vec<(String, String)>, String> {
        let mut pages = vec![(self.library.overview.to_owned(), self.overview()?)];
        for function in &self.functions {
            let page = self.function(function).map_err(|problem| format!("{}: {problem}", function.name))?;
            pages.push((function.name.clone(), page));
        }
        Ok(pages)
    }

    fn begin(&self, name: &str, summary: &str, prototype: Option<&str>) -> Roff {
        let mut page = Roff::new(name, summary);
        page.section("SYNOPSIS");
        page.code(&format!("#include <{}>", self.library.header));
        prototype.into_iter().for_each(|code| page.code(code));
        // If the library's text on return values mentions `cs_strerror`, the build flags must also cover
        // libcorosync_common, which has that function.
        let common = if self.library.returns.contains("cs_strerror") { " libcorosync_common" } else { "" };
        page.text(&format!("Build with `pkg-config --cflags --libs {}{common}`.", self.library.name), &|_| false);
        page.section("DESCRIPTION");
        page
    }

    fn end(&self, name: &str, mut page: Roff, functions: BTreeSet<&str>) -> Result<String, String> {
        for (title, text) in notes::sections(self.library, name) {
            page.section(title);
            page.text(&text, &|_| false);
        }
        if let Some(path) = examples::file(name).map(|file| self.examples.join(file)) {
            page.section("EXAMPLES");
            page.example(&std::fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?);
        }
        let related = self.library.related.iter().map(ToString::to_string);
        let pages: Vec<String> = functions.iter().map(|name| format!("{name}(3)")).chain(related).collect();
        page.section("SEE ALSO");
        page.text(&pages.join(", "), &|_| false);
        Ok(page.finish())
    }

    fn overview(&self) -> Result<String, String> {
        let mut page = self.begin(self.library.overview, &self.title, None);
        if let Some(introduction) = examples::introduction(self.library.overview) {
            let mut parts = introduction.split("\n# ");
            page.text(parts.next().unwrap_or_default(), &|_| false);
            for (title, text) in parts.filter_map(|part| part.split_once('\n')) {
                page.subsection(title);
                page.text(text, &|_| false);
            }
            page.section("FUNCTIONS");
        }
        for Declaration { name, comment, .. } in &self.functions {
            page.item(&format!("{name}(3)"), comment.lines().next().unwrap_or_default(), &|_| false);
        }
        self.end(self.library.overview, page, BTreeSet::new())
    }

    fn function(&self, function: &Declaration) -> Result<String, String> {
        let mut parts = function.comment.split("\n# ");
        let (summary, description) = (parts.next().and_then(|head| head.trim().split_once("\n\n")))
            .filter(|(summary, _)| !summary.contains('\n'))
            .ok_or("the doc comment needs a one-line summary, an empty line and a description")?;
        let mut sections: BTreeMap<&str, &str> = parts.filter_map(|part| part.split_once('\n')).collect();
        let returns = sections.remove("Returns").unwrap_or(self.library.returns);
        if returns.is_empty() {
            return Err("the doc comment needs a `# Returns` section".to_owned());
        }
        let is_parameter = |name: &str| function.has_parameter(name);
        let mut page = self.begin(&function.name, summary, Some(&function.code));
        page.text(description, &is_parameter);
        for (title, text) in [("Return value", returns)].into_iter().chain(sections) {
            page.section(&title.to_uppercase());
            page.text(text, &is_parameter);
        }
        self.definitions(&mut page, function);
        let linked = |other: &&Declaration| function.mentions(&other.name) || other.mentions(&function.name);
        let names = self.functions.iter().filter(linked).map(|other| other.name.as_str());
        self.end(
            &function.name,
            page,
            names.filter(|name| *name != function.name).chain([self.library.overview]).collect(),
        )
    }

    /// Adds the types and constants that `function` uses, directly or through other types.
    fn definitions(&self, page: &mut Roff, function: &Declaration) {
        let (mut used, mut next) = (vec![function], 0);
        while let Some(&user) = used.get(next) {
            for definition in self.definitions.iter().filter(|definition| user.uses(definition)) {
                if used.iter().all(|known| known.name != definition.name) {
                    used.push(definition);
                }
            }
            next += 1;
        }
        for (kind, title) in [(Kind::Type, "TYPES"), (Kind::Constant, "CONSTANTS")] {
            for (index, definition) in used.iter().filter(|definition| definition.kind == kind).enumerate() {
                if index == 0 {
                    page.section(title);
                }
                if kind == Kind::Constant {
                    page.item(&format!("`{}`", definition.code), &definition.comment, &|_| false);
                    continue;
                }
                page.subsection(&definition.name);
                page.text(&definition.comment, &|name| definition.has_parameter(name));
                page.code(&definition.code);
                for (name, comment) in &definition.members {
                    page.item(&format!("`{name}`"), comment, &|_| false);
                }
            }
        }
    }
}
