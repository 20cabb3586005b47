//! Iterators over groups and their members. Each has its own handle, which also becomes invalid when the connection's
//! handle is finalized.

use std::sync::Arc;

use evensong_connection::lock_with_timeout;
use evensong_cpg::{c_name, Generation, Instance};
use evensong_proto::ids::GroupName;
use evensong_proto::{reply, request, IterationKind, Status};
use evensong_runtime::Handles;

use crate::generation::Callbacks;
use crate::types::cpg_iteration_description_t;

static ITERATIONS: Handles<Iteration> = Handles::new();

struct Iteration {
    instance: Arc<Instance<Callbacks>>,
    /// The daemon's id for the iterator.
    number: u64,
}

/// Converts a `cpg_iteration_type_t` value. Returns `None` if it is unknown.
pub fn kind(number: u32) -> Option<IterationKind> {
    [IterationKind::NameOnly, IterationKind::OneGroup, IterationKind::All]
        .into_iter()
        .find(|kind| *kind as u32 == number)
}

/// Starts an iteration and returns its handle.
pub fn begin(handle: u64, kind: IterationKind, group: &GroupName) -> Result<u64, Status> {
    let instance = Callbacks::handles().get(handle).ok_or(Status::BadHandle)?;
    let arguments = request::cpg_iteration_start(kind, group);
    let number = match instance.call(request::kind::CPG_ITERATION_START, &arguments)? {
        (Status::Ok, body) => reply::decode_iteration(&body).map_err(|_| Status::Library)?,
        (error, _) => return Err(error),
    };
    let iteration = ITERATIONS.insert(Iteration { instance: Arc::clone(&instance), number }).inspect_err(|_| {
        // The daemon limits the iterators of a connection. If this request fails too, the first error is reported.
        let _secondary = instance.call(request::kind::CPG_ITERATION_END, &request::cpg_iteration(number));
    })?;
    match lock_with_timeout(&instance.extras.iterations) {
        Some(mut all) => all.push(iteration),
        None => {
            ITERATIONS.remove(iteration);
            return Err(Status::TryAgain);
        }
    }
    if instance.is_finalized() {
        // Another thread finalized the connection, and its cleanup may have run before the push above.
        end_all(&instance);
        return Err(Status::BadHandle);
    }
    Ok(iteration)
}

/// Returns the next entry, or `CS_ERR_NO_SECTIONS` after the last one.
pub fn next(handle: u64) -> Result<cpg_iteration_description_t, Status> {
    let iteration = ITERATIONS.get(handle).ok_or(Status::BadHandle)?;
    let arguments = request::cpg_iteration(iteration.number);
    match iteration.instance.call(request::kind::CPG_ITERATION_NEXT, &arguments)? {
        (Status::Ok, body) => {
            let (group, node, pid) = reply::decode_iteration_item(&body).map_err(|_| Status::Library)?;
            Ok(cpg_iteration_description_t { group: c_name(&group), nodeid: node.0, pid })
        }
        (error, _) => Err(error),
    }
}

/// Ends an iteration. If the request does not reach the daemon, the handle stays valid, as in corosync.
pub fn end(handle: u64) -> Status {
    let Some(iteration) = ITERATIONS.get(handle) else { return Status::BadHandle };
    let arguments = request::cpg_iteration(iteration.number);
    match iteration.instance.call(request::kind::CPG_ITERATION_END, &arguments) {
        Ok((error, _)) => {
            ITERATIONS.remove(handle);
            if let Some(mut all) = lock_with_timeout(&iteration.instance.extras.iterations) {
                all.retain(|other| *other != handle);
            }
            error
        }
        Err(error) => error,
    }
}

/// Invalidates all iterator handles of a connection that is being finalized. No request is sent to the daemon.
pub fn end_all(instance: &Instance<Callbacks>) {
    let all = lock_with_timeout(&instance.extras.iterations).map(|mut all| std::mem::take(&mut *all));
    for handle in all.unwrap_or_default() {
        ITERATIONS.remove(handle);
    }
}
