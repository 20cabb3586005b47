//! Follows docs/programming/TUTORIAL.md as an ordinary user: runs its commands, types its input, and compares the
//! output with the page.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use c_tests::{Program, Running};
use tempfile::TempDir;

use crate::home::Home;
use crate::read;

const PAGE: &str = "docs/programming/TUTORIAL.md";
/// A transcript has a column of this width for each node's terminal.
const COLUMN_WIDTH: usize = 34;

/// Removes the process id from a line such as `1/5234: hello`.
fn without_pid(line: &str) -> String {
    match line.split_once('/') {
        Some((node, rest)) => format!("{node}/{}", rest.trim_start_matches(|c: char| c.is_ascii_digit())),
        None => line.to_owned(),
    }
}

/// The terminal of one node.
struct Terminal {
    chat: Running,
    /// The lines that the page shows, and that have not been compared yet.
    shown: Vec<String>,
}

impl Terminal {
    /// Waits for the next line of the transcript. The members of one change may leave or join in several callbacks, so
    /// their lines are compared together, in any order, and without the sizes that the group has in between.
    fn expect(&mut self, line: &str) {
        self.shown.push(without_pid(line));
        if line.contains(" has left ") || line.contains(" is here ") {
            return;
        }
        let mut shown = std::mem::take(&mut self.shown);
        let mut printed = Vec::new();
        while printed.len() < shown.len() {
            let next = self.chat.line().unwrap_or_else(|| panic!("expected {shown:?}, but got only {printed:?}"));
            let is_between_callbacks = next.ends_with(" in the room") && printed.len() + 1 < shown.len();
            if !is_between_callbacks {
                printed.push(without_pid(&next));
            }
        }
        shown.sort();
        printed.sort();
        assert_eq!(printed, shown);
    }
}

/// A user who works through the page.
struct Reader {
    terminals: BTreeMap<usize, Terminal>,
    sandbox: Option<Running>,
    export: String,
    last_output: String,
    /// The sandbox's files, which other tests must not share.
    temporary: TempDir,
    home: Home,
}

impl Reader {
    fn new() -> Reader {
        let temporary = tempfile::tempdir().expect("a directory");
        fs::set_permissions(temporary.path(), Permissions::from_mode(0o1777)).expect("our own directory");
        let (export, last_output) = (String::new(), String::new());
        Reader { terminals: BTreeMap::new(), sandbox: None, export, last_output, temporary, home: Home::new() }
    }

    fn shell(&self, command: &str) -> Program {
        let shell = self.home.as_ordinary_user(&format!("{}\nexec {command} 2>&1", self.export));
        shell.env("TMPDIR", self.temporary.path()).env_remove("EVENSONG_SANDBOX")
    }

    fn run(&mut self, command: &str) {
        if command.starts_with("make install") {
            self.home.in_checkout(command);
        } else if command.starts_with("export") {
            self.export = command.to_owned();
        } else if command == "evensong sandbox" {
            self.sandbox.insert(self.shell(command).spawn()).expect_line("Ctrl-C");
        } else {
            self.last_output = self.shell(command).run().expect_success().stdout.clone();
        }
    }

    /// Follows one row of a transcript, from left to right.
    fn follow(&mut self, row: &str) {
        for (node, cell) in (1..).zip(row.as_bytes().chunks(COLUMN_WIDTH)) {
            let cell = std::str::from_utf8(cell).expect("ASCII").trim_end();
            if let Some(command) = cell.strip_prefix("$ ") {
                self.terminals.insert(node, Terminal { chat: self.shell(command).spawn(), shown: Vec::new() });
            } else if !cell.is_empty() {
                let terminal = self.terminals.get_mut(&node).expect("the page has started this node's chat");
                match cell.strip_prefix("> ") {
                    Some("Ctrl-D") => terminal.chat.close_stdin(),
                    Some(line) => terminal.chat.say(line),
                    None => terminal.expect(cell),
                }
            }
        }
    }

    /// Checks a block of output: a transcript if it begins with the nodes' names, and otherwise the last command's.
    fn check(&mut self, block: &[&str]) {
        match block {
            [heading, rows @ ..] if heading.ends_with("node 3") => rows.iter().for_each(|row| self.follow(row)),
            _ => assert_eq!(Vec::from_iter(self.last_output.lines()), block),
        }
    }
}

#[test]
fn the_commands_print_what_the_page_shows() {
    let (page, mut reader) = (read(PAGE), Reader::new());
    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        if let Some(command) = line.strip_prefix("    ") {
            reader.run(command);
        } else if let Some(language) = line.strip_prefix("```") {
            let block = Vec::from_iter(lines.by_ref().take_while(|line| *line != "```"));
            if language == "text" {
                reader.check(&block);
            }
        }
    }
    // Only the chat of node 1 still runs. None has printed more than the page shows, and that of node 3 has failed.
    let mut codes = Vec::new();
    for (node, mut terminal) in std::mem::take(&mut reader.terminals) {
        terminal.chat.close_stdin();
        assert_eq!((terminal.chat.line(), terminal.shown), (None, Vec::new()), "node {node}");
        codes.push(terminal.chat.finish().code());
    }
    assert_eq!(codes, [Some(0), Some(0), Some(1)]);
    reader.run("evensong sandbox stop");
    reader.sandbox.take().expect("the page starts a sandbox").finish().expect_success();
}

#[test]
fn the_page_contains_the_current_example() {
    assert!(read(PAGE).contains(&format!("```c\n{}```", read("examples/chat.c"))));
}
