//! The table of the Parameter Store's operations.

use super::Target;
use turnpike_control::operations;

operations! {
    PutParameter: Write, parameter("Name"), has_secret_value: true => put_parameter().await;
    DeleteParameter: Write, parameter("Name") => delete_parameter().await;
    DeleteParameters: Write, parameters() => delete_parameters().await;
    GetParameter: Read, parameter("Name") => get_parameter();
    GetParameters: Read, parameters() => get_parameters();
    GetParametersByPath: Read, path() => get_parameters_by_path();
    DescribeParameters: Read, account() => describe_parameters();
    AddTagsToResource: Write, parameter("ResourceId") => change_tags().await;
    RemoveTagsFromResource: Write, parameter("ResourceId") => change_tags().await;
    ListTagsForResource: Read, parameter("ResourceId") => list_tags();
}
