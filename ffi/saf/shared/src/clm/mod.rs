//! The client side of the SA Forum cluster membership service. A view is one numbered membership of the cluster.

pub mod types;

use std::any::TypeId;
use std::net::IpAddr;

use evensong_proto::saf::clm::{Member, View, JOINED, LEFT};
use evensong_proto::saf::{Answer, Event, Request};
use evensong_proto::{fallible, Status};
use evensong_types::saais::*;
use parking_lot::Mutex;

use crate::arguments::{c_name, negotiate, padded};
use crate::session::{Api, ApiId, Callback, Completion, Session};
use crate::tracking::{self, Listing};
use crate::{time, Result};
use types::{SaClmClusterChangesT::*, SaClmNodeAddressFamilyT::*, *};

pub const API: ApiId = TypeId::of::<ClmState>;

#[derive(Default)]
struct ClmState {
    callbacks: SaClmCallbacksT,
    /// Which nodes a change notification lists; `None` while the client does not track changes.
    tracking: Mutex<Option<Listing>>,
    /// For each node: its id, the view in which it joined, and its join time. The daemon reports only the time since
    /// the join, so the computed join time is cached to keep `bootTimestamp` the same in every call.
    joins: Mutex<Vec<(u32, u64, SaTimeT)>>,
}

impl Api for ClmState {
    fn notify(&self, event: Event) -> Option<Callback> {
        let listing = (*self.tracking.lock())?;
        self.track_callback(&event, listing)
    }
}

impl ClmState {
    fn join_time(&self, member: &Member) -> SaTimeT {
        let mut joins = self.joins.lock();
        let known = joins.iter().position(|(node, ..)| *node == member.node.0).map(|index| joins.swap_remove(index));
        let time = match known {
            Some((_, view, time)) if view == member.initial_view => time,
            _ => time::ago(member.age),
        };
        joins.push((member.node.0, member.initial_view, time));
        time
    }

    fn node(&self, member: &Member) -> SaClmClusterNodeT {
        let address = member.address.map(|address| address.to_string()).unwrap_or_default();
        let family = if let Some(IpAddr::V6(_)) = member.address { SA_CLM_AF_INET6 } else { SA_CLM_AF_INET };
        let (length, value) = padded(address.as_bytes());
        SaClmClusterNodeT {
            nodeId: member.node.0,
            nodeAddress: SaClmNodeAddressT { family, length, value },
            nodeName: c_name(address.as_bytes()),
            member: if member.change == LEFT { SaBoolT::SA_FALSE } else { SaBoolT::SA_TRUE },
            bootTimestamp: self.join_time(member),
            initialViewNumber: member.initial_view,
        }
    }

    fn find(&self, view: &View, id: SaClmNodeIdT) -> Result<SaClmClusterNodeT> {
        let id = if id == SA_CLM_LOCAL_NODE_ID { view.local.0 } else { id };
        let member = view.nodes.iter().find(|member| member.node.0 == id && member.change != LEFT);
        member.map(|member| self.node(member)).ok_or(Status::InvalidParam)
    }

    fn entries(&self, view: &View, listing: Listing) -> Result<Vec<SaClmClusterNotificationT>> {
        let entry = |member: &Member| SaClmClusterNotificationT {
            clusterNode: self.node(member),
            clusterChange: match member.change {
                JOINED => SA_CLM_NODE_JOINED,
                LEFT => SA_CLM_NODE_LEFT,
                _ => SA_CLM_NODE_NO_CHANGE,
            },
        };
        fallible::collect(view.nodes.iter().filter(|member| listing.includes(member.change)).map(entry))
    }

    fn track_callback(&self, event: &Event, listing: Listing) -> Option<Callback> {
        let Event::View { view, .. } = event else { return None };
        let callback = self.callbacks.saClmClusterTrackCallback?;
        let members = view.nodes.iter().filter(|member| member.change != LEFT).count() as u32;
        let viewNumber = view.number;
        let (entries, error) = tracking::for_callback(self.entries(view, listing), SaAisErrorT::SA_AIS_OK);
        Some(Box::new(move |_, _| {
            let (numberOfItems, notification) = (entries.len() as u32, entries.as_ptr().cast_mut());
            let buffer = SaClmClusterNotificationBufferT { viewNumber, numberOfItems, notification };
            // SAFETY: the client's function; the buffer outlives the call.
            unsafe { callback(&raw const buffer, members, error) };
        }))
    }
}

pub fn initialize(callbacks: Option<&SaClmCallbacksT>, version: Option<&mut SaVersionT>) -> Result<u64> {
    negotiate(version, (b'B', 1, 1))?;
    Session::open(Box::new(ClmState { callbacks: callbacks.copied().unwrap_or_default(), ..ClmState::default() }))
}

fn view(session: &Session) -> Result<View> {
    let Some(Answer::View { view }) = session.ask(&Request::View)? else { return Err(Status::Library) };
    Ok(view)
}

/// Starts, changes or stops tracking, and returns the previous setting.
fn set_tracking(session: &Session, listing: Option<Listing>) -> Result<Option<Listing>> {
    let mut tracking = session.state::<ClmState>()?.tracking.lock();
    session.ask(&Request::TrackView { on: listing.is_some() })?;
    Ok(std::mem::replace(&mut tracking, listing))
}

pub unsafe fn track(handle: u64, flags: u8, buffer: Option<&mut SaClmClusterNotificationBufferT>) -> Result {
    let session = Session::get(API, handle)?;
    let state = session.state::<ClmState>()?;
    let flags = tracking::Flags::parse(flags, buffer.is_some(), state.callbacks.saClmClusterTrackCallback.is_some())?;
    // Tracking starts first, so that no change after the current view is missed.
    let previous = flags.changes.map(|listing| set_tracking(&session, Some(listing))).transpose()?;
    let result = match buffer {
        Some(buffer) if flags.current_in_buffer => view(&session).and_then(|view| {
            buffer.viewNumber = view.number;
            let entries = state.entries(&view, Listing::All)?;
            // SAFETY: the client's buffer.
            unsafe { tracking::report(&mut buffer.notification, &mut buffer.numberOfItems, &entries) }
        }),
        _ if flags.current_by_callback => session.start(
            |tag| Request::SendView { tag },
            Box::new(|session, event| session.state::<ClmState>().ok()?.track_callback(&event, Listing::All)),
        ),
        _ => Ok(()),
    };
    // If the current view could not be reported, undo the change of tracking.
    if let (Err(_), Some(previous)) = (result, previous) {
        set_tracking(&session, previous)?;
    }
    result
}

pub fn stop_tracking(handle: u64) -> Result {
    set_tracking(&*Session::get(API, handle)?, None)?.map(drop).ok_or(Status::NotExist)
}

pub fn node(handle: u64, id: SaClmNodeIdT, timeout: SaTimeT) -> Result<SaClmClusterNodeT> {
    let session = Session::get(API, handle)?;
    time::nonzero_timeout(timeout)?;
    session.state::<ClmState>()?.find(&view(&session)?, id)
}

pub fn node_async(handle: u64, id: SaClmNodeIdT, invocation: SaInvocationT) -> Result {
    let session = Session::get(API, handle)?;
    let callback = session.state::<ClmState>()?.callbacks.saClmClusterNodeGetCallback.ok_or(Status::Init)?;
    let completion: Completion = Box::new(move |session, event| {
        let Event::View { view, .. } = event else { return None };
        let found = session.state::<ClmState>().and_then(|state| state.find(&view, id));
        let error = SaAisErrorT::from_status(found.err().unwrap_or(Status::Ok));
        // On an error, pass a zeroed node instead of NULL, because clients of openais read it without checking the
        // error.
        let node = found.map_or(std::mem::MaybeUninit::zeroed(), std::mem::MaybeUninit::new);
        // SAFETY: the client's function; the node outlives the call.
        Some(Box::new(move |_, _| unsafe { callback(invocation, node.as_ptr(), error) }))
    });
    session.start(|tag| Request::SendView { tag }, completion)
}
