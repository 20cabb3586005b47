<configuration>
  <crm_config>
    <cluster_property_set id="options">
      <nvpair id="fencing" name="stonith-enabled" value="true"/>
      <!-- A paused guest's watchdog stops too, so this timeout covers the long pause of vm.sh plus sbd's reaction. -->
      <nvpair id="fencing-time" name="stonith-watchdog-timeout" value="60s"/>
      <nvpair id="quorum" name="no-quorum-policy" value="freeze"/>
    </cluster_property_set>
  </crm_config>
  <nodes/>
  <resources>
    <clone id="storage-clone">
      <meta_attributes id="storage-options">
        <nvpair id="storage-interleave" name="interleave" value="true"/>
      </meta_attributes>
      <group id="storage">
        <primitive id="dlm" class="ocf" provider="pacemaker" type="controld"/>
        <primitive id="writer" class="ocf" provider="test" type="writer">
          <operations>
            <op id="writer-monitor" name="monitor" interval="60s" on-fail="fence"/>
          </operations>
        </primitive>
      </group>
    </clone>
  </resources>
  <constraints/>
  <op_defaults>
    <meta_attributes id="defaults">
      <nvpair id="default-timeout" name="timeout" value="180s"/>
    </meta_attributes>
  </op_defaults>
</configuration>
