//! Types and constants of `saAmf.h`.

use evensong_types::saais::*;

/// The process exits with status 0.
pub const SA_AMF_PM_ZERO_EXIT: u32 = 1;
/// The process exits with another status.
pub const SA_AMF_PM_NON_ZERO_EXIT: u32 = 2;
/// The process is killed.
pub const SA_AMF_PM_ABNORMAL_END: u32 = 4;
/// Any end of the process.
pub const SA_AMF_PM_ALL_ERRORS: u32 = 7;
/// Maximum length of a health check key, in bytes.
pub const SA_AMF_HEALTHCHECK_KEY_MAX: u32 = 32;
/// A new assignment of a component service instance (CSI).
pub const SA_AMF_CSI_ADD_ONE: u32 = 1;
/// One existing assignment.
pub const SA_AMF_CSI_TARGET_ONE: u32 = 2;
/// All assignments.
pub const SA_AMF_CSI_TARGET_ALL: u32 = 4;
/// The component uses this API.
pub const SA_AMF_COMP_SA_AWARE: u32 = 1;
/// The component is a proxy.
pub const SA_AMF_COMP_PROXY: u32 = 2;
/// The component has a proxy.
pub const SA_AMF_COMP_PROXIED: u32 = 4;
/// The component runs in the cluster.
pub const SA_AMF_COMP_LOCAL: u32 = 8;

/// A connection to AMF.
pub type SaAmfHandleT = SaUint64T;

/// A set of `SA_AMF_PM_*` exit conditions.
pub type SaAmfPmErrorsT = SaUint32T;

/// The processes whose monitoring ends.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfPmStopQualifierT {
    SA_AMF_PM_PROC = 1,
    SA_AMF_PM_PROC_AND_DESCENDENTS = 2,
    SA_AMF_PM_ALL_PROCESSES = 3,
}

/// The side that runs a health check.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfHealthcheckInvocationT {
    SA_AMF_HEALTHCHECK_AMF_INVOKED = 1,
    SA_AMF_HEALTHCHECK_COMPONENT_INVOKED = 2,
}

/// The name of a health check.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaAmfHealthcheckKeyT {
    pub key: [SaUint8T; 32],
    pub keyLen: SaUint16T,
}

/// The role of a component for a service instance.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfHAStateT {
    SA_AMF_HA_ACTIVE = 1,
    SA_AMF_HA_STANDBY = 2,
    SA_AMF_HA_QUIESCED = 3,
    SA_AMF_HA_QUIESCING = 4,
}

/// Whether a component can take assignments.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfReadinessStateT {
    SA_AMF_READINESS_OUT_OF_SERVICE = 1,
    SA_AMF_READINESS_IN_SERVICE = 2,
    SA_AMF_READINESS_STOPPING = 3,
}

/// The life cycle of a component.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfPresenceStateT {
    SA_AMF_PRESENCE_UNINSTANTIATED = 1,
    SA_AMF_PRESENCE_INSTANTIATING = 2,
    SA_AMF_PRESENCE_INSTANTIATED = 3,
    SA_AMF_PRESENCE_TERMINATING = 4,
    SA_AMF_PRESENCE_RESTARTING = 5,
    SA_AMF_PRESENCE_INSTANTIATION_FAILED = 6,
    SA_AMF_PRESENCE_TERMINATION_FAILED = 7,
}

/// Whether an entity is fit for service.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfOperationalStateT {
    SA_AMF_OPERATIONAL_ENABLED = 1,
    SA_AMF_OPERATIONAL_DISABLED = 2,
}

/// The state that an administrator has set.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfAdminStateT {
    SA_AMF_ADMIN_UNLOCKED = 1,
    SA_AMF_ADMIN_LOCKED = 2,
    SA_AMF_ADMIN_LOCKED_INSTANTIATION = 3,
    SA_AMF_ADMIN_SHUTTING_DOWN = 4,
}

/// How much of a service instance is assigned.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfAssignmentStateT {
    SA_AMF_ASSIGNMENT_UNASSIGNED = 1,
    SA_AMF_ASSIGNMENT_FULLY_ASSIGNED = 2,
    SA_AMF_ASSIGNMENT_PARTIALLY_ASSIGNED = 3,
}

/// Whether a component has a proxy.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfProxyStatusT {
    SA_AMF_PROXY_STATUS_UNPROXIED = 1,
    SA_AMF_PROXY_STATUS_PROXIED = 2,
}

/// A kind of state.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfStateT {
    SA_AMF_READINESS_STATE = 1,
    SA_AMF_HA_STATE = 2,
    SA_AMF_PRESENCE_STATE = 3,
    SA_AMF_OP_STATE = 4,
    SA_AMF_ADMIN_STATE = 5,
    SA_AMF_ASSIGNMENT_STATE = 6,
    SA_AMF_PROXY_STATUS = 7,
}

/// A set of `SA_AMF_CSI_*` flags.
pub type SaAmfCSIFlagsT = SaUint32T;

/// The state of the previous active component.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfCSITransitionDescriptorT {
    SA_AMF_CSI_NEW_ASSIGN = 1,
    SA_AMF_CSI_QUIESCED = 2,
    SA_AMF_CSI_NOT_QUIESCED = 3,
    SA_AMF_CSI_STILL_ACTIVE = 4,
}

/// Details of an active assignment.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaAmfCSIActiveDescriptorT {
    pub transitionDescriptor: SaAmfCSITransitionDescriptorT,
    pub activeCompName: SaNameT,
}

/// Details of a standby assignment.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaAmfCSIStandbyDescriptorT {
    pub activeCompName: SaNameT,
    pub standbyRank: SaUint32T,
}

/// Details of either assignment.
#[repr(C)]
#[derive(Clone, Copy)]
pub union SaAmfCSIStateDescriptorT {
    pub activeDescriptor: SaAmfCSIActiveDescriptorT,
    pub standbyDescriptor: SaAmfCSIStandbyDescriptorT,
}

/// An attribute of a component service instance (CSI).
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaAmfCSIAttributeT {
    pub attrName: *mut SaUint8T,
    pub attrValue: *mut SaUint8T,
}

/// The attributes of a CSI.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaAmfCSIAttributeListT {
    pub attr: *mut SaAmfCSIAttributeT,
    pub number: SaUint32T,
}

/// A CSI assignment.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaAmfCSIDescriptorT {
    pub csiFlags: SaAmfCSIFlagsT,
    pub csiName: SaNameT,
    pub csiStateDescriptor: SaAmfCSIStateDescriptorT,
    pub csiAttr: SaAmfCSIAttributeListT,
}

/// A member of a protection group.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaAmfProtectionGroupMemberT {
    pub compName: SaNameT,
    pub haState: SaAmfHAStateT,
    pub rank: SaUint32T,
}

/// What happened to a member.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfProtectionGroupChangesT {
    SA_AMF_PROTECTION_GROUP_NO_CHANGE = 1,
    SA_AMF_PROTECTION_GROUP_ADDED = 2,
    SA_AMF_PROTECTION_GROUP_REMOVED = 3,
    SA_AMF_PROTECTION_GROUP_STATE_CHANGE = 4,
}

/// One entry of a notification.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaAmfProtectionGroupNotificationT {
    pub member: SaAmfProtectionGroupMemberT,
    pub change: SaAmfProtectionGroupChangesT,
}

/// The entries of a notification.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaAmfProtectionGroupNotificationBufferT {
    pub numberOfItems: SaUint32T,
    pub notification: *mut SaAmfProtectionGroupNotificationT,
}

/// A recovery action.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfRecommendedRecoveryT {
    SA_AMF_NO_RECOMMENDATION = 1,
    SA_AMF_COMPONENT_RESTART = 2,
    SA_AMF_COMPONENT_FAILOVER = 3,
    SA_AMF_NODE_SWITCHOVER = 4,
    SA_AMF_NODE_FAILOVER = 5,
    SA_AMF_NODE_FAILFAST = 6,
    SA_AMF_CLUSTER_RESET = 7,
    SA_AMF_APPLICATION_RESTART = 8,
}

/// A set of `SA_AMF_COMP_*` categories.
pub type saAmfCompCategoryT = SaUint32T;

/// The redundancy model of a service group.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum saAmfRedundancyModelT {
    SA_AMF_2N_REDUNDANCY_MODEL = 1,
    SA_AMF_NPM_REDUNDANCY_MODEL = 2,
    SA_AMF_N_WAY_REDUNDANCY_MODEL = 3,
    SA_AMF_N_WAY_ACTIVE_REDUNDACY_MODEL = 4,
    SA_AMF_NO_REDUNDANCY_MODEL = 5,
}

/// The assignments that a component can hold at once.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum saAmfCompCapabilityModelT {
    SA_AMF_COMP_X_ACTIVE_AND_Y_STANDBY = 1,
    SA_AMF_COMP_X_ACTIVE_OR_Y_STANDBY = 2,
    SA_AMF_COMP_ONE_ACTIVE_OR_Y_STANDBY = 3,
    SA_AMF_COMP_ONE_ACTIVE_OR_ONE_STANDBY = 4,
    SA_AMF_COMP_X_ACTIVE = 5,
    SA_AMF_COMP_1_ACTIVE = 6,
    SA_AMF_COMP_NON_PRE_INSTANTIABLE = 7,
}

/// The subject of additional notification data.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaAmfAdditionalInfoIdT {
    SA_AMF_NODE_NAME = 1,
    SA_AMF_SI_NAME = 2,
}

/// Asks for a health check.
pub type SaAmfHealthcheckCallbackT = Option<
    unsafe extern "C" fn(
        invocation: SaInvocationT,
        compName: *const SaNameT,
        healthcheckKey: *mut SaAmfHealthcheckKeyT,
    ),
>;

/// Asks a component to terminate.
pub type SaAmfComponentTerminateCallbackT =
    Option<unsafe extern "C" fn(invocation: SaInvocationT, compName: *const SaNameT)>;

/// Assigns a CSI.
pub type SaAmfCSISetCallbackT = Option<
    unsafe extern "C" fn(
        invocation: SaInvocationT,
        compName: *const SaNameT,
        haState: SaAmfHAStateT,
        csiDescriptor: *mut SaAmfCSIDescriptorT,
    ),
>;

/// Removes an assignment.
pub type SaAmfCSIRemoveCallbackT = Option<
    unsafe extern "C" fn(
        invocation: SaInvocationT,
        compName: *const SaNameT,
        csiName: *const SaNameT,
        csiFlags: SaAmfCSIFlagsT,
    ),
>;

/// Asks a proxy to start a component.
pub type SaAmfExternalComponentInstantiateCallbackT =
    Option<unsafe extern "C" fn(invocation: SaInvocationT, proxiedCompName: *const SaNameT)>;

/// Asks a proxy to clean up a component.
pub type SaAmfExternalComponentCleanupCallbackT =
    Option<unsafe extern "C" fn(invocation: SaInvocationT, proxiedCompName: *const SaNameT)>;

/// Reports a protection group.
pub type SaAmfProtectionGroupTrackCallbackT = Option<
    unsafe extern "C" fn(
        csiName: *const SaNameT,
        notificationBuffer: *mut SaAmfProtectionGroupNotificationBufferT,
        numberOfMembers: SaUint32T,
        error: SaAisErrorT,
    ),
>;

/// The callbacks of a handle. None is ever called.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaAmfCallbacksT {
    pub saAmfHealthcheckCallback: SaAmfHealthcheckCallbackT,
    pub saAmfComponentTerminateCallback: SaAmfComponentTerminateCallbackT,
    pub saAmfCSISetCallback: SaAmfCSISetCallbackT,
    pub saAmfCSIRemoveCallback: SaAmfCSIRemoveCallbackT,
    pub saAmfProtectionGroupTrackCallback: SaAmfProtectionGroupTrackCallbackT,
    pub saAmfExternalComponentInstantiateCallback: SaAmfExternalComponentInstantiateCallbackT,
    pub saAmfExternalComponentCleanupCallback: SaAmfExternalComponentCleanupCallbackT,
}
