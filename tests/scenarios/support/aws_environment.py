"""Environment variables for nodes that call AWS services."""

#: What of the machine's own AWS settings must not reach a node.
WITHOUT = {
    "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_CONFIG_FILE": "/nowhere",
    "AWS_SHARED_CREDENTIALS_FILE": "/nowhere",
}
KEYS = {"AWS_ACCESS_KEY_ID": "AKIDNODE", "AWS_SECRET_ACCESS_KEY": "secret of the node"}
