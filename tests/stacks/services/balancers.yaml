# These name no network, so they are created in the cluster although the node has Cloud Control.
Balancer:
  type: ElasticLoadBalancingV2::LoadBalancer
  first:
    SecurityGroups: [sg-1]
    LoadBalancerAttributes: [{Key: idle_timeout.timeout_seconds, Value: 30}]
    Tags: &tags [{Key: a, Value: "1"}, {Key: b, Value: "1"}]
  second:
    IpAddressType: dualstack
    SecurityGroups: [sg-2]
    LoadBalancerAttributes: [{Key: routing.http2.enabled, Value: false}]
    Tags: &other_tags [{Key: a, Value: "2"}]
  shows:
    - [elbv2 describe_load_balancers, {LoadBalancerArns: [$Balancer]}, "LoadBalancers[0].[IpAddressType, SecurityGroups]", [dualstack, [sg-2]]]
    - - elbv2 describe_load_balancer_attributes
      - {LoadBalancerArn: $Balancer}
      - "sort_by(Attributes, &Key)[?contains(['idle_timeout.timeout_seconds', 'routing.http2.enabled'], Key)].Value"
      - ["60", "false"]
    - [elbv2 describe_tags, {ResourceArns: [$Balancer]}, "TagDescriptions[0].Tags", *other_tags]
  by hand: [elbv2 remove_tags, {ResourceArns: [$Balancer], TagKeys: [b]}, [/Tags]]
Group:
  type: ElasticLoadBalancingV2::TargetGroup
  always: {Protocol: HTTP, Port: "1", TargetType: ip}
  first:
    HealthCheckPath: /one
    HealthCheckTimeoutSeconds: 9
    HealthyThresholdCount: 3
    Matcher: {HttpCode: 204}
    TargetGroupAttributes: [{Key: slow_start.duration_seconds, Value: 30}]
    Targets: [{Id: 127.0.0.1}, {Id: 127.0.0.1, Port: 2}]
    Tags: *tags
  second:
    HealthCheckIntervalSeconds: "10"
    TargetGroupAttributes: [{Key: load_balancing.algorithm.type, Value: least_outstanding_requests}]
    Targets: [{Id: 127.0.0.1, Port: 1}, {Id: 127.0.0.1, Port: 3}]
    Tags: *other_tags
  shows:
    - - elbv2 describe_target_groups
      - {TargetGroupArns: [$Group]}
      - TargetGroups[0].[HealthCheckPath, HealthCheckIntervalSeconds, HealthCheckTimeoutSeconds, HealthyThresholdCount, Matcher.HttpCode]
      - [/, 10, 5, 5, "200"]
    - - elbv2 describe_target_group_attributes
      - {TargetGroupArn: $Group}
      - "sort_by(Attributes, &Key)[?contains(['load_balancing.algorithm.type', 'slow_start.duration_seconds'], Key)].Value"
      - [least_outstanding_requests, "0"]
    - - elbv2 describe_target_health
      - {TargetGroupArn: $Group}
      - "sort(TargetHealthDescriptions[?TargetHealth.State != 'draining'].Target.Port)"
      - [1, 3]
    - [elbv2 describe_tags, {ResourceArns: [$Group]}, "TagDescriptions[0].Tags", *other_tags]
  by hand: [elbv2 deregister_targets, {TargetGroupArn: $Group, Targets: [{Id: 127.0.0.1, Port: 2}]}, [/Targets]]
Replaced:
  type: ElasticLoadBalancingV2::TargetGroup
  always: {Protocol: HTTP, Port: 80}
  second: {Port: 81}
  shows: [[elbv2 describe_target_groups, {TargetGroupArns: [$Replaced]}, "TargetGroups[0].Port", 81]]
Listener:
  type: ElasticLoadBalancingV2::Listener
  always:
    LoadBalancerArn: {Ref: Balancer}
    Protocol: HTTP
    Port: "80"
    DefaultActions: [{Type: forward, TargetGroupArn: {Ref: Group}}]
  first: {Tags: *tags}
  second:
    Port: 8080
    DefaultActions:
      - Type: forward
        ForwardConfig:
          TargetGroups: [{TargetGroupArn: {Ref: Group}, Weight: 9}, {TargetGroupArn: {Ref: Replaced}, Weight: 1}]
  shows:
    - - elbv2 describe_listeners
      - {ListenerArns: [$Listener]}
      - Listeners[0].[Port, DefaultActions[0].ForwardConfig.TargetGroups[].Weight]
      - [8080, [9, 1]]
  by hand: [elbv2 modify_listener, {ListenerArn: $Listener, Port: 81}, [/Port]]
Rule:
  type: ElasticLoadBalancingV2::ListenerRule
  always:
    ListenerArn: {Ref: Listener}
    Priority: 1
    Conditions: [{Field: path-pattern, Values: [/old/*]}]
    Actions: [{Type: forward, TargetGroupArn: {Ref: Replaced}}]
  second:
    Priority: "2"
    Conditions: [{Field: http-header, HttpHeaderConfig: {HttpHeaderName: X-Team, Values: [blue]}}]
    Actions: [{Type: fixed-response, FixedResponseConfig: {StatusCode: 410}}]
  shows:
    - [elbv2 describe_rules, {RuleArns: [$Rule]}, "Rules[0].[Priority, Conditions[].Field, Actions[].Type]", ["2", [http-header], [fixed-response]]]
  by hand: [elbv2 delete_rule, {RuleArn: $Rule}, DELETED]
