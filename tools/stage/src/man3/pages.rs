//! Composes the manual pages of one library from its C header: an overview, and a page for each function.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};

use super::declarations::{parse, typedefs, Declaration, Index, Kind};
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

/// The references between the declarations of an [`Api`], as positions in its two lists. Many pages follow the same
/// references, so they are looked up once.
struct References {
    /// For each function, the functions that its comment names.
    functions_of_function: Vec<Vec<usize>>,
    /// For each function, the definitions that it uses.
    definitions_of_function: Vec<Vec<usize>>,
    /// For each definition, the definitions that it uses.
    definitions_of_definition: Vec<Vec<usize>>,
}

impl References {
    fn of(api: &Api) -> References {
        let functions = Index::new(&api.functions);
        let definitions = Index::new(&api.definitions);
        References {
            functions_of_function: api.functions.iter().map(|user| functions.mentioned_by(user)).collect(),
            definitions_of_function: api.functions.iter().map(|user| definitions.used_by(user)).collect(),
            definitions_of_definition: api.definitions.iter().map(|user| definitions.used_by(user)).collect(),
        }
    }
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
        let typedefs = typedefs(&headers);
        for declaration in functions.iter_mut().chain(&mut definitions) {
            declaration.prefer_typedefs(&typedefs);
        }
        let title = header.lines().find_map(|line| line.strip_prefix(" * ")?.split(':').next()).unwrap_or_default();
        Ok(Api { library, title: title.to_owned(), functions, definitions, examples: root.join("examples") })
    }

    /// The name and the roff source of each page.
    pub fn pages(&self) -> Result<Vec<(String, String)>, String> {
        let mut pages = vec![(self.library.overview.to_owned(), self.overview()?)];
        let references = References::of(self);
        for (position, function) in self.functions.iter().enumerate() {
            let page =
                self.function(position, &references).map_err(|problem| format!("{}: {problem}", function.name))?;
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

    /// The page of the function at `position`.
    fn function(&self, position: usize, references: &References) -> Result<String, String> {
        let function = &self.functions[position];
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
        Self::add_definitions(&mut page, &self.used_definitions(position, references));
        self.end(&function.name, page, self.related_pages(position, references))
    }

    /// The overview, and the functions that name the function at `position` or that it names.
    fn related_pages(&self, position: usize, references: &References) -> BTreeSet<&str> {
        let named = &references.functions_of_function;
        let mut pages = BTreeSet::from([self.library.overview]);
        for (other, function) in self.functions.iter().enumerate() {
            let is_linked = named[position].contains(&other) || named[other].contains(&position);
            if is_linked && other != position {
                pages.insert(&function.name);
            }
        }
        pages
    }

    /// The types and constants that the function at `position` uses, directly or through other types. The direct ones
    /// come first.
    fn used_definitions(&self, position: usize, references: &References) -> Vec<&Declaration> {
        let mut used = Vec::new();
        let mut names = BTreeSet::from([&self.functions[position].name]);
        let mut pending = VecDeque::from_iter(&references.definitions_of_function[position]);
        while let Some(&next) = pending.pop_front() {
            let definition = &self.definitions[next];
            if names.insert(&definition.name) {
                used.push(definition);
                pending.extend(&references.definitions_of_definition[next]);
            }
        }
        used
    }

    /// Adds a section for the types among `used`, and one for the constants.
    fn add_definitions(page: &mut Roff, used: &[&Declaration]) {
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
