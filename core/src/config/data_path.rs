//! The kind of transport, which determines what limits the size of data packets and what to advise an operator.

/// How data reaches the other nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DataPath {
    /// udpu.
    #[default]
    Unicast,
    /// udp, which multicasts the data. Its token is unicast, so a circulating token does not prove that data arrives.
    Multicast,
    /// knet with path MTU discovery.
    Probed,
    /// knet with `knet_mtu`.
    FixedMtu,
}

impl DataPath {
    /// All of them.
    pub const ALL: [DataPath; 4] = [DataPath::Unicast, DataPath::Multicast, DataPath::Probed, DataPath::FixedMtu];

    /// Whether the transport is knet.
    pub fn is_knet(self) -> bool {
        matches!(self, DataPath::Probed | DataPath::FixedMtu)
    }

    /// Advice for the operator if the token arrives but data does not.
    pub fn remedy(self) -> &'static str {
        match self {
            DataPath::Unicast => "Repair the path MTU, or lower totem.netmtu on all nodes and restart them",
            DataPath::Multicast => {
                "First check that multicast works, then repair the path MTU or lower totem.netmtu on all nodes and \
                 restart them"
            }
            DataPath::Probed => "Check the links for packet loss, and the MTU of each interface and switch on the path",
            DataPath::FixedMtu => {
                "totem.knet_mtu may exceed the path MTU, and disables its discovery: remove or lower it and reload"
            }
        }
    }
}
