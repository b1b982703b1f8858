"""Load balancers, listeners and target groups, created with boto3."""

from conftest import eventually
from pools import numbers

#: On a busy machine, these checks may time out.
QUICK_CHECKS = {"HealthCheckIntervalSeconds": 1, "HealthCheckTimeoutSeconds": 1}
CHECKS = {
    "HealthCheckPath": "/health",
    "HealthCheckIntervalSeconds": 10,
    "HealthCheckTimeoutSeconds": 10,
    "HealthyThresholdCount": 2,
    "UnhealthyThresholdCount": 2,
}


class Group:
    """A target group with its initial targets."""

    def __init__(self, elb, targets, attributes=(), **members):
        self.elb, self.name = elb, f"group-{next(numbers)}"
        usual = {"Protocol": "HTTP", "Port": 80, "TargetType": "ip", "VpcId": "vpc-1", **CHECKS}
        (created,) = elb.create_target_group(Name=self.name, **usual | members)["TargetGroups"]
        self.arn = created["TargetGroupArn"]
        self.forward = {"Type": "forward", "TargetGroupArn": self.arn}
        if pairs := [{"Key": key, "Value": value} for key, value in dict(attributes).items()]:
            elb.modify_target_group_attributes(TargetGroupArn=self.arn, Attributes=pairs)
        self.targets = targets
        if targets:
            self.register(*targets)

    def naming(self, *targets):
        described = [{"Id": target.host, "Port": target.port} for target in targets]
        return {"TargetGroupArn": self.arn, "Targets": described}

    def register(self, *targets):
        self.elb.register_targets(**self.naming(*targets))

    def deregister(self, *targets):
        self.elb.deregister_targets(**self.naming(*targets))

    def health(self, target):
        (found,) = self.elb.describe_target_health(**self.naming(target))[
            "TargetHealthDescriptions"
        ]
        return found["TargetHealth"]

    def wait_until(self, state, *targets):
        """Waits until these targets, or all initial ones, are in a state."""
        for target in targets or self.targets:
            is_there = lambda: self.health(target)["State"] == state
            eventually(is_there, within=60, what=f"{target.host} to be {state}", pause=0.2)


class Balancer:
    """A load balancer with a listener on port 80."""

    def __init__(self, elb, action, kind="application"):
        self.elb = elb
        (created,) = elb.create_load_balancer(
            Name=f"balancer-{next(numbers)}",
            Type=kind,
            Scheme="internal",
            Subnets=["subnet-1", "subnet-2"],
        )["LoadBalancers"]
        self.arn, self.host = created["LoadBalancerArn"], created["DNSName"]
        self.listener = self.listen(80, action, "HTTP" if kind == "application" else "TCP")

    def listen(self, port, action, protocol="HTTP"):
        (created,) = self.elb.create_listener(
            LoadBalancerArn=self.arn, Protocol=protocol, Port=port, DefaultActions=[action]
        )["Listeners"]
        return created["ListenerArn"]

    def rule(self, priority, conditions, action):
        self.elb.create_rule(
            ListenerArn=self.listener, Priority=priority, Conditions=conditions, Actions=[action]
        )
