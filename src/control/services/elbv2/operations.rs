//! The table of ELBv2's operations. A call with a parameter that its row lacks is rejected.

use super::Target;
use turnpike_control::operations;

operations! {
    CreateLoadBalancer: Write, new_balancer()
        "Name Type Scheme IpAddressType Subnets SubnetMappings SecurityGroups EnablePrefixForIpv6SourceNat Tags"
        => create_load_balancer().await;
    DescribeLoadBalancers: Read, account() "LoadBalancerArns Names Marker PageSize"
        => describe_load_balancers();
    DeleteLoadBalancer: Write, resource("LoadBalancerArn") "LoadBalancerArn"
        => delete_load_balancer().await;
    SetSubnets: Write, resource("LoadBalancerArn")
        "LoadBalancerArn Subnets SubnetMappings IpAddressType EnablePrefixForIpv6SourceNat"
        => set_placement().await;
    SetSecurityGroups: Write, resource("LoadBalancerArn")
        "LoadBalancerArn SecurityGroups EnforceSecurityGroupInboundRulesOnPrivateLinkTraffic"
        => set_placement().await;
    SetIpAddressType: Write, resource("LoadBalancerArn") "LoadBalancerArn IpAddressType"
        => set_placement().await;
    DescribeLoadBalancerAttributes: Read, account() "LoadBalancerArn"
        => describe_load_balancer_attributes();
    ModifyLoadBalancerAttributes: Write, resource("LoadBalancerArn") "LoadBalancerArn Attributes"
        => modify_load_balancer_attributes().await;
    DescribeCapacityReservation: Read, account() "LoadBalancerArn"
        => describe_capacity_reservation();

    CreateListener: Write, new_listener()
        "LoadBalancerArn Protocol Port DefaultActions SslPolicy Certificates AlpnPolicy MutualAuthentication Tags"
        => create_listener().await;
    DescribeListeners: Read, account() "LoadBalancerArn ListenerArns Marker PageSize"
        => describe_listeners();
    ModifyListener: Write, changed_listener()
        "ListenerArn Protocol Port DefaultActions SslPolicy Certificates AlpnPolicy MutualAuthentication"
        => modify_listener().await;
    DeleteListener: Write, resource("ListenerArn") "ListenerArn" => delete_listener().await;
    DescribeListenerAttributes: Read, account() "ListenerArn" => describe_listener_attributes();
    ModifyListenerAttributes: Write, resource("ListenerArn") "ListenerArn Attributes"
        => modify_listener_attributes().await;
    DescribeListenerCertificates: Read, account() "ListenerArn Marker PageSize"
        => describe_listener_certificates();
    AddListenerCertificates: Write, resource("ListenerArn") "ListenerArn Certificates"
        => add_listener_certificates().await;
    RemoveListenerCertificates: Write, resource("ListenerArn") "ListenerArn Certificates"
        => remove_listener_certificates().await;

    CreateRule: Write, new_rule() "ListenerArn Priority Conditions Actions Tags"
        => create_rule().await;
    DescribeRules: Read, account() "ListenerArn RuleArns Marker PageSize" => describe_rules();
    ModifyRule: Write, resource("RuleArn") "RuleArn Conditions Actions ResetTransforms"
        => modify_rule().await;
    SetRulePriorities: Write, prioritized_rules() "RulePriorities" => set_rule_priorities().await;
    DeleteRule: Write, resource("RuleArn") "RuleArn" => delete_rule().await;

    CreateTargetGroup: Write, new_group()
        "Name Protocol ProtocolVersion Port VpcId TargetType IpAddressType Tags Matcher \
         HealthCheckEnabled HealthCheckProtocol HealthCheckPort HealthCheckPath \
         HealthCheckIntervalSeconds HealthCheckTimeoutSeconds HealthyThresholdCount \
         UnhealthyThresholdCount"
        => create_target_group().await;
    DescribeTargetGroups: Read, account() "LoadBalancerArn TargetGroupArns Names Marker PageSize"
        => describe_target_groups();
    ModifyTargetGroup: Write, resource("TargetGroupArn")
        "TargetGroupArn Matcher HealthCheckEnabled HealthCheckProtocol HealthCheckPort \
         HealthCheckPath HealthCheckIntervalSeconds HealthCheckTimeoutSeconds \
         HealthyThresholdCount UnhealthyThresholdCount"
        => modify_target_group().await;
    DeleteTargetGroup: Write, resource("TargetGroupArn") "TargetGroupArn"
        => delete_target_group().await;
    DescribeTargetGroupAttributes: Read, account() "TargetGroupArn"
        => describe_target_group_attributes();
    ModifyTargetGroupAttributes: Write, resource("TargetGroupArn") "TargetGroupArn Attributes"
        => modify_target_group_attributes().await;

    RegisterTargets: Write, resource("TargetGroupArn") "TargetGroupArn Targets"
        => register_targets().await;
    DeregisterTargets: Write, resource("TargetGroupArn") "TargetGroupArn Targets"
        => deregister_targets().await;
    DescribeTargetHealth: Read, account() "TargetGroupArn Targets Include"
        => describe_target_health();

    DescribeTags: Read, account() "ResourceArns" => describe_tags();
    AddTags: Write, tagged_resources() "ResourceArns Tags" => change_tags().await;
    RemoveTags: Write, tagged_resources() "ResourceArns TagKeys" => change_tags().await;
    DescribeAccountLimits: Read, account() "Marker PageSize" => describe_account_limits();
}
