//! Opens the listeners for "foreign" clients: those that use the libraries of openais or corosync instead of
//! evensong's.

use std::path::Path;

use evensong_proto::DEFAULT_RUN_DIR;

use super::listener::Listener;
use super::{openais, qb};

/// Settings for the IPC protocols of foreign clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForeignIpc {
    /// Whether they are served, if the configuration says so. Their socket names are fixed, so by default only the
    /// daemon with the default run directory serves them.
    pub enabled: Option<bool>,
    /// Whether openais cpg clients expect the flow-control fields that 0.80.2 added.
    pub openais_cpg_flow_control: bool,
}

impl ForeignIpc {
    /// Opens the listeners. A failure to bind only logs a warning. The names are in the abstract namespace, so if the
    /// failure were fatal, any user could keep the daemon from starting by binding one first.
    pub fn listen(self, run_dir: &Path) -> Vec<Listener> {
        let is_default_instance = run_dir == Path::new(DEFAULT_RUN_DIR);
        if !self.enabled.unwrap_or(is_default_instance) {
            return Vec::new();
        }
        openais::listen(run_dir, self.openais_cpg_flow_control).chain(qb::listen(is_default_instance)).collect()
    }
}
