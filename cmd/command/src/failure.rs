//! The errors of the commands. Where corosync has the same error, the first line matches its message, so that scripts
//! and searches still find it. A hint for the operator may follow.

use std::path::PathBuf;

use evensong_proto::{Status, DEFAULT_RUN_DIR, RUN_DIR_ENV, SANDBOX_ENV, SOCKET_NAME};
use evensong_types::text;

use crate::sockets::listening_socket_names;

/// Why a command ends early.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The message for standard error.
    pub text: String,
    /// The command's exit status.
    pub status: u8,
}

impl Failure {
    /// A failure with exit status 1.
    pub fn new(text: impl Into<String>) -> Failure {
        Failure { text: text.into(), status: 1 }
    }

    /// A failure to connect to the daemon. `words` is corosync's message, to which a hint for `error` is added.
    pub fn connect(words: &str, error: Status) -> Failure {
        Failure::new(format!("{words}\n{}", hint(error)))
    }

    /// Changes the exit status.
    #[must_use]
    pub fn status(self, status: u8) -> Failure {
        Failure { status, ..self }
    }
}

/// The name of a `cs_error_t` value, such as `CS_ERR_TRY_AGAIN`.
pub fn code_name(error: Status) -> String {
    text::text(error.code()).to_string_lossy().into_owned()
}

/// The run directory that `EVENSONG_RUN_DIR` selects, if it is set.
pub fn instance() -> Option<PathBuf> {
    std::env::var_os(RUN_DIR_ENV).filter(|dir| !dir.is_empty()).map(PathBuf::from)
}

/// The node of an `evensong sandbox` that this process is a client of, if any.
pub fn sandbox_node() -> Option<u32> {
    instance()?.strip_prefix(std::env::var_os(SANDBOX_ENV)?).ok()?.to_str()?.parse().ok()
}

/// Whether the abstract cmap socket of this network namespace belongs to corosync. Needs no privileges.
pub fn corosync_is_running() -> bool {
    lists_corosync(&listening_socket_names())
}

fn lists_corosync(names: &[String]) -> bool {
    // evensongd also listens on `@cmap`, so the owner is corosync only if evensongd's native socket is absent.
    let native = PathBuf::from(DEFAULT_RUN_DIR).join(SOCKET_NAME);
    let has_cmap = names.iter().any(|name| name == "@cmap");
    let has_native = names.iter().any(|name| native.as_os_str() == name.as_str());
    has_cmap && !has_native
}

/// Explains why a connection failed with this error.
fn hint(error: Status) -> String {
    let socket = instance().unwrap_or_else(|| PathBuf::from(DEFAULT_RUN_DIR)).join(SOCKET_NAME);
    let socket = socket.display();
    match (error, sandbox_node()) {
        (Status::Library, Some(node)) => {
            return format!("Node {node} is not running: use `evensong sandbox restart {node}`")
        }
        (Status::Timeout, Some(node)) => {
            return format!("Node {node} is not responding: if it is paused, use `evensong sandbox resume {node}`")
        }
        _ => {}
    }
    match error {
        Status::Library if instance().is_none() && corosync_is_running() => {
            format!("Cannot connect to {socket}: corosync is running, not evensongd")
        }
        Status::Library => format!("Cannot connect to {socket}: is evensongd running?"),
        Status::Timeout => format!("The daemon at {socket} is not responding: it is stopped or hung"),
        Status::Version => format!(
            "The daemon at {socket} is of an incompatible release: restart it, so that it runs the installed one"
        ),
        Status::TryAgain => "The daemon is not ready yet: try again in a moment".to_owned(),
        Status::Access => "Permission denied: only root and the users and groups listed in uidgid { } may connect\n\
             Only the primary group counts. For a supplementary one, run: sg GROUP -c COMMAND"
            .to_owned(),
        Status::NoResources => {
            "The daemon lacks connections, descriptors or memory: its log names the cause".to_owned()
        }
        _ => format!("{} from {socket}", code_name(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn corosync_is_recognized_by_its_socket() {
        let listed = |name: &str| lists_corosync(&[name.to_owned()]);
        assert_eq!(["@cmap", "@cmap2", "/run/cmap"].map(listed), [true, false, false]);
        assert!(!lists_corosync(&["@cmap".to_owned(), "/run/evensong/ipc.sock".to_owned()]));
    }

    #[test]
    fn a_refusal_says_which_group_counts() {
        assert!(hint(Status::Access).contains("Only the primary group counts"));
    }

    #[test]
    fn an_older_daemon_must_be_restarted() {
        assert!(hint(Status::Version).contains("incompatible release: restart it"));
    }

    #[test]
    fn a_connection_failure_has_the_given_message_and_then_a_hint() {
        let failure = Failure::connect("Could not start", Status::Library);
        assert!(failure.text.starts_with("Could not start\nCannot connect to /"), "{}", failure.text);
        assert_eq!((failure.status, failure.status(2).status), (1, 2));
    }
}
