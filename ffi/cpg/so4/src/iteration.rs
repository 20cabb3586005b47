//! Iterations over groups and members: handles of their own, which end with the connection's.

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
    /// The daemon's number.
    number: u64,
}

/// The kind with a C number.
pub fn kind(number: u32) -> Option<IterationKind> {
    [IterationKind::NameOnly, IterationKind::OneGroup, IterationKind::All]
        .into_iter()
        .find(|kind| *kind as u32 == number)
}

/// Begins an iteration.
pub fn begin(handle: u64, kind: IterationKind, group: &GroupName) -> Result<u64, Status> {
    let instance = Callbacks::handles().get(handle).ok_or(Status::BadHandle)?;
    let arguments = request::cpg_iteration_start(kind, group);
    let number = match instance.call(request::kind::CPG_ITERATION_START, &arguments)? {
        (Status::Ok, body) => reply::decode_iteration(&body).map_err(|_| Status::Library)?,
        (error, _) => return Err(error),
    };
    let iteration = ITERATIONS.insert(Iteration { instance: Arc::clone(&instance), number })?;
    match lock_with_timeout(&instance.extras.iterations) {
        Some(mut all) => all.push(iteration),
        None => {
            ITERATIONS.remove(iteration);
            return Err(Status::TryAgain);
        }
    }
    if instance.is_finalized() {
        // Finalized meanwhile; its clean-up may have run before the push.
        end_all(&instance);
        return Err(Status::BadHandle);
    }
    Ok(iteration)
}

/// The next step; `CS_ERR_NO_SECTIONS` from the daemon at the end.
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

/// Ends an iteration. Its handle stays when the daemon could not be asked, as in the original.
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

/// Ends all iterations of a connection that is being finalized.
pub fn end_all(instance: &Instance<Callbacks>) {
    let all = lock_with_timeout(&instance.extras.iterations).map(|mut all| std::mem::take(&mut *all));
    for handle in all.unwrap_or_default() {
        ITERATIONS.remove(handle);
    }
}
