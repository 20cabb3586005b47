//! The remedies that `evensong status` gives, and those of a reload for a change that it cannot apply.
//!
//! A remedy that does not work does most harm during an outage, so a test follows each one. The test `diagnosis` fails
//! for any that `c-tests/tests/diagnosis/remedies.rs` does not list. Only the remedies that depend on the transport are
//! elsewhere, in [`DataPath::remedy`](crate::config::DataPath::remedy).

use std::fmt::{self, Display};

/// Defines [`Remedy`] from rows of a variant, its fields, and a format string that names those fields.
macro_rules! remedies {
    ($($name:ident $({ $($field:ident),+ })? => $wording:literal,)+) => {
        /// One or more sentences that tell the operator what to do, without the final full stop.
        #[derive(Clone, Copy)]
        #[allow(missing_docs, reason = "the wording describes each variant and its fields")]
        pub enum Remedy<'a> {
            $($name $({ $($field: &'a dyn Display),+ })?,)+
        }

        impl Remedy<'_> {
            /// The wording of every remedy.
            pub const WORDINGS: &'static [&'static str] = &[$($wording),+];

            /// The text of a remedy without fields. Any other has the names of its fields in braces.
            pub fn wording(self) -> &'static str {
                match self {
                    $(Remedy::$name { .. } => $wording,)+
                }
            }
        }

        impl Display for Remedy<'_> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    $(Remedy::$name $({ $($field),+ })? => write!(f, $wording),)+
                }
            }
        }
    };
}

remedies! {
    // Absent nodes.
    ForgetNode => "If it is gone for good, run corosync-cfgtool -R",
    CheckPath { ports } =>
        "Check the firewalls and routes on that path for {ports}, and that the nodelists are the same",
    CheckFrozenDaemon =>
        "It is stopped, starved of CPU or blocked on I/O: check the load, swapping and any debugger there",
    EndProbation => "evensong history shows the cause. Repair it; restarting the daemon there ends the probation",
    WaitForMerge => "This is normal for some seconds after a start or a fault. If it lasts, run evensong status there",
    CopyOutdatedFile { names } => "Copy corosync.conf from a member to {names}, then start the daemon there",
    StartDaemon { start } => "To bring it back, run there: {start}",
    StartAfterCrash { start } => "Read the log and evensong history there, then run: {start}",
    CheckStallingNode => "Check for packet loss, a flapping link or overload there",
    CheckOwnNetwork { ports } =>
        "First check this node's cable, switch port and firewall ({ports}), then whether the others run. If it is a \
         virtual machine, it may have been paused, which it cannot notice itself",
    CheckHost { address, ports } => "Check the host and its daemon, `ping {address}`, and that firewalls admit {ports}",
    ConsiderPause => "A paused virtual machine is silent too",
    ConsiderOtherAddress { address } => "It may use another address: {address}",

    // Changed files.
    ContinueRollingRestart { pending } => "Go on with the rolling restart, one node at a time: {pending}",
    ApplyOrRestore { advice } => "To apply it, {advice}. Otherwise restore it",
    RestoreOrRestart =>
        "Restore it, or put the same file on all nodes and restart each daemon that has yet to apply it; evensong \
         report there shows the changes",
    RestoreBeforeReload { title } =>
        "A reload would cut it off. Restore the file, or stop the daemon on {title} before the reload",
    RestoreOrReload =>
        "Restore it, or put the same file on all nodes and run corosync-cfgtool -R; evensong report there shows the \
         changes",

    // Links.
    MatchTransport { wrong, right } =>
        "Give {wrong} the totem.transport of {right} and restart the daemon there; it must be corosync 3 or evensong",
    CopyKey { right, wrong } =>
        "Copy the key and the crypto settings from {right} to {wrong}, and restart the daemon there. Do not generate \
         a new key",
    CompareNodelists { wrong, right } =>
        "Compare the nodelists on {wrong} and {right}: ids and addresses must be the same. Correct the wrong one and \
         restart its daemon. Also check for NAT",
    CheckLocalRoutes { by, port } =>
        "The local kernel refuses the packets: on {by}, check the routes and the outbound firewall for {port}",
    AddName { by } => "Add the name to /etc/hosts or DNS on {by}; the daemon keeps trying",
    UseOneFamily =>
        "Give all names an address of one family in /etc/hosts or DNS and reload, or set totem.ip_version and \
         restart",
    ReverseDirection { right } => "If {right} is the one that has changed, do the reverse",
    CheckOutboundFirewall { from, ports } => "Check the outbound firewall and the routes on {from} for {ports}",
    CheckInboundFirewall { to, ports } => "Check that the firewall on {to} admits {ports}",
    CheckBothFirewalls { from, to, ports } =>
        "Check the firewalls on both sides, and the route from {from} to {to}, for {ports}",
    CheckLossyRoute { route } => "Check cables, bonds and switch ports on {route}: ip -s link",
    FindOtherTraffic { route } => "Look for other traffic, such as a backup or migration, on {route}",
    WaitForRecovery => "No action is needed if it stays good: traffic returns within minutes",
    CheckMtu { route } => "Check the MTU of each interface and switch on {route}",
    CheckDownRoute { route, ports } => "Check cables and switches on {route}, and that firewalls admit {ports}",
    LowerNetmtu { figure } =>
        "Firewalls may drop the IP fragments: set totem {{ netmtu: {figure} }} on all nodes, and restart the daemons",

    // Members.
    CheckOrStopStallingNode =>
        "Check for a flapping link, a busy switch port or pauses there, or stop that daemon. \
         evensong.stall_budget_ms removes such a node automatically",
    FreePort { port } =>
        "Stop the process that holds the port (possibly corosync); find it with ss -ulnp sport = :{port}",
    CorrectOwnAddress =>
        "Correct the node's entry in /etc/hosts, or put an address that peers can reach in the nodelist",
    CheckInterface => "Check that the interface is up and has the node's address from corosync.conf: ip address",
    RepairBeforeRestart => "Repair that before the next restart; corosync -t there lists all errors",
    RepairAndReload => "Repair the file there, then run corosync-cfgtool -R",
    RestoreKey => "Restore it from another member, or put the new one on all nodes and run corosync-cfgtool -R",
    CorrectMovedName =>
        "If that is a mistake, correct /etc/hosts or DNS there. Otherwise run corosync-cfgtool -R there: a link that \
         is down then uses the new address, and a working link after the next restart",
    CorrectHostName => "Correct the host name or the nodelist, and restart the daemon",
    ProtectKey => "Run chmod o-rw on that file. If a user may have read the key, rotate it",
    UseValidatedCryptography => "Use corosync where validated cryptography is required",
    RepairStateDirectory => "Free space or repair the permissions; until then ring ids and the history are not stored",
    ClearPause =>
        "The host is overloaded, swapping or was paused. To clear this, run there: corosync-cmapctl -C schedmiss",
    CheckLoad => "Check the CPU load and swapping there, and on the hypervisor of a virtual machine",
    ReplaceSentinel => "The log there has the reason. Restart that daemon to replace it",
    CheckResources => "Check the memory, descriptors and disks of that host, and the daemon's log",
    CheckLossyPort =>
        "Check for a congested switch port, an MTU mismatch or a faulty cable, also at the senders: ip -s link",
    AwaitDisconnection =>
        "A reader that stops reading is disconnected after evensong.reader_timeout_ms, or replica_timeout_ms for a \
         replica. A sender that is behind itself must dispatch",
    WaitForReader =>
        "No action is needed if it catches up. Above evensong.reader_backlog_soft it blocks its groups' senders",
    FindLeakingClient =>
        "Look for a program that leaks connections (ss -xp), or raise the limit and restart that daemon",
    RunStatusThere => "Run evensong status there",
    CopyFileToAll { title } => "Copy corosync.conf from {title} to all nodes, then run corosync-cfgtool -R",
    AlignAndRestart => "Put the same corosync.conf on all nodes, then restart the daemons whose file has changed",
    AlignAndReload => "Put the same corosync.conf on all nodes, then run corosync-cfgtool -R",
    InstallDevice => "Install and start corosync-qdevice there: systemctl enable --now corosync-qdevice",
    CheckDevice => "Check that corosync-qdevice is running there and can reach its server",
    CheckDeviceVote => "It votes for another partition, or has lost its server: corosync-qdevice-tool -s",
    CheckUnstableMembers =>
        "evensong history shows each change. Check for packet loss, a flapping link, and overloaded or crashing \
         nodes",

    // Quorum.
    RepairLocalFault => "Repair the local fault below",
    RepairStalledRing => "If this lasts, repair the problem below that holds up the ring",
    RestoreVoters { voters, commands } =>
        "Bring {voters} back online. Only if the absent nodes are confirmed powered off, run `{commands}`: if they \
         run without contact to this ring, both sides can have quorum",
    RestoreDevice { commands } => "Bring the quorum device back online. To continue without it, run `{commands}`",
    UndoBeforeReturn =>
        "Undo it with `corosync-cfgtool -R` before they return, or the higher total of votes stays expected",
    UndoAfterReturn => "When the missing votes are back, undo it with `corosync-cfgtool -R`",
    ResetTrackedVotes =>
        "All listed nodes are present, but the votes of removed ones are still tracked. Stop the daemons, delete the \
         file expected_votes in each state directory, and start them",
    CorrectExpectedVotes { present } =>
        "All listed nodes are present. Set quorum.expected_votes to {present} in all files, or remove it, and run \
         `corosync-cfgtool -R`",

    // Replicas.
    RepairReplicas => "Repair any problem above first. Then start or repair the replicas that the group needs",
    RestartReplicas { name } =>
        "Repair the cause, and start the program where it does not run; `evensong replica status {name}` has the \
         details",
    RecoverGroup =>
        "Only if a majority is gone for good, run `evensong replica recover` on the latest surviving directory. If \
         none is left, first make one from a backup with `evensong replica restore`",
    RetireGroup { name } => "If the group is no longer needed, run `evensong replica retire {name}`",
    CorrectDivergence =>
        "Correct the program so that it applies updates deterministically. Then restart the replicas with a wrong \
         state. If directories differ without a majority, stop all replicas, run `evensong replica recover` on the \
         right directory, and rename the others",
    RestoreDurableVoters => "Bring nodes back online. Changing the votes does not help the durable groups below",

    // The sandbox.
    RestartSandboxNode { command } => "To bring it back, run: {command}",
    ResumeSandboxNode { command } => "To let it continue, run: {command}",
    RepairSandbox { resume, restart } =>
        "After a split, run: evensong sandbox heal. After a pause: {resume}. After a kill: {restart}",

    // Reloads.
    RestartDaemon => "restart the daemon",
    AddNewName => "add the new name to /etc/hosts or DNS, and reload",
    MoveStoppedNode => "remove the stopped node and reload; then add it with the new address, reload and start it",
    MoveThroughNewLink => "add the new addresses as another link and reload, then remove the old link and reload",
    MoveRunningNode => "stop that node, remove it and reload; then add it with the new address, reload and start it",
    ReplaceLink => "remove the link and reload, then add it with the new port and reload again",
    CorrectErrors => "correct the errors that corosync -t lists there, and reload",

    // A ring that waits.
    FindLateMember => "A member has failed, is paused or is unreachable, or the network is congested",
    RestartAwaitedDaemon => "If a daemon has crashed there, restart it: the ring keeps quorum until the wait ends",
    WaitForQuorum => "No action is needed: the wait ends by itself, or as soon as all nodes have joined",
    CheckUnresponsiveMember =>
        "Check the daemon, the host (a virtual machine may be paused) and the links there; the ring continues \
         without it after the failure timeout",
    EndProbationThere =>
        "Check for packet loss, a flapping link or overload there; restarting its daemon ends the probation",
    EndProbationHere =>
        "Check for packet loss, a flapping link or overload here; restarting the daemon ends the probation",
    WaitForDiscovery => "No action is needed; a restarted node first checks whether the other half has quorum",
    CheckGather => "If this persists, check the daemons there, firewalls, and that all nodes have the same nodelist",
    CheckUnicast => "If this persists, check unicast traffic between them, and that all have the same nodelist",
    CheckSynchronization => "If this persists, check the log and the quorum device there",
    CheckAwaitedDevice => "Check corosync-qdevice and its server; the wait ends after quorum.device.sync_timeout",
    CheckUnstableRing =>
        "Check for packet loss, a flapping link, and overloaded or crashing nodes, or raise totem.token",
    CheckEveryPair => "Check firewalls and routes between every pair of nodes, and that all have the same nodelist",
    CheckBlockingProcess => "Check whether that process hangs; see evensong.reader_backlog_soft and reader_timeout_ms",

    // Services that refuse work.
    ReportBug =>
        "Report this bug with the output of evensong report, and restart the daemon; cpg and quorum still work",
    RaiseMemoryLimit => "Raise the daemon's memory limit, or set evensong.sa_forum to no; then restart the daemon",
    FreeSafObjects =>
        "Close or delete what is no longer needed; the memory limits shrink if any daemon has less than 2 GiB",
    FindHangingCall =>
        "If this persists, check for a client that hangs in a large call, or that piles up blocked calls",
    CheckSubscribers => "Check whether those processes hang, or dispatch more slowly than events are published",
    DeleteKeys => "List the keys with corosync-cmapctl, and delete those that clients have left behind",
    CorrectDroppedKey =>
        "If the key comes from the configuration file, correct it there and reload; otherwise report this",
    CorrectTotemKey => "Correct that key with corosync-cmapctl, or reload the configuration file",
    FindLeakingMember => "Check for a client there that opens cpg connections without closing them",
    DeleteResources => "Delete the cmap keys below resources.process of processes that have ended",
    RunStatusHere => "Run evensong status on this node, because the other nodes show its earlier findings",
    CheckDamage =>
        "Check the daemon's version and the hardware there, and enable crypto_hash to detect damage in transit",
}
