//! The table of S3's operations. A path has a bucket and a key, wherever the request has them.

use super::{MAX_OBJECT, Target};
use turnpike_control::bodies::{Expected, Format};
use turnpike_control::operations;

/// The body of an upload. The limit includes the framing of chunks.
const OBJECT: Option<Expected> = Some(Expected::new(Format::Opaque, MAX_OBJECT + MAX_OBJECT / 64));

operations! {
    ListBuckets: Read GET "/", addressed(), action: "ListAllMyBuckets" => list_buckets();
    CreateBucket: Write PUT "/{}", addressed() => create_bucket().await;
    HeadBucket: Read HEAD "/{}", addressed(), action: "ListBucket" => head_bucket();
    GetBucketLocation: Read GET "/{}?location", addressed() => get_bucket_location();
    DeleteBucket: Write DELETE "/{}", addressed() => delete_bucket().await;
    ListObjects: Read GET "/{}", addressed(), action: "ListBucket" => list_objects();
    ListObjectsV2: Read GET "/{}?list-type", addressed(), action: "ListBucket" => list_objects_v2();
    ListObjectVersions: Read GET "/{}?versions", addressed(), action: "ListBucketVersions"
        => list_object_versions();
    PutObject: Write PUT "/{}/{}", addressed(), body: OBJECT => put_object().await;
    CopyObject: Write PUT "/{}/{} (copy)", addressed(), action: "PutObject" => copy_object().await;
    GetObject: Read GET "/{}/{}", addressed() => get_object().await;
    HeadObject: Read HEAD "/{}/{}", addressed(), action: "GetObject" => get_object().await;
    GetObjectTagging: Read GET "/{}/{}?tagging", addressed() => get_object_tagging();
    DeleteObject: Write DELETE "/{}/{}", addressed() => delete_object().await;
    DeleteObjects: Write POST "/{}?delete", each_object(), action: "DeleteObject"
        => delete_objects().await;
    CreateMultipartUpload: Write POST "/{}/{}?uploads", addressed(), action: "PutObject"
        => create_upload().await;
    UploadPart: Write PUT "/{}/{}?partNumber&uploadId", addressed(), action: "PutObject", body: OBJECT
        => upload_part().await;
    UploadPartCopy: Write PUT "/{}/{}?partNumber&uploadId (copy)", addressed(), action: "PutObject"
        => upload_part_copy().await;
    CompleteMultipartUpload: Write POST "/{}/{}?uploadId", addressed(), action: "PutObject"
        => complete_upload().await;
    AbortMultipartUpload: Write DELETE "/{}/{}?uploadId", addressed() => abort_upload().await;
    ListMultipartUploads: Read GET "/{}?uploads", addressed(), action: "ListBucketMultipartUploads"
        => list_uploads();
    GetBucketCors: Read GET "/{}?cors", addressed(), action: "GetBucketCORS" => get_setting();
    PutBucketCors: Write PUT "/{}?cors", addressed(), action: "PutBucketCORS"
        => change_setting().await;
    DeleteBucketCors: Write DELETE "/{}?cors", addressed(), action: "PutBucketCORS"
        => change_setting().await;
    GetBucketEncryption: Read GET "/{}?encryption", addressed(), action: "GetEncryptionConfiguration"
        => get_setting();
    PutBucketEncryption: Write PUT "/{}?encryption", addressed(), action: "PutEncryptionConfiguration"
        => change_setting().await;
    DeleteBucketEncryption: Write DELETE "/{}?encryption", addressed(), action: "PutEncryptionConfiguration"
        => change_setting().await;
    GetBucketLifecycle: Read GET "/{}?lifecycle", addressed(), action: "GetLifecycleConfiguration"
        => get_setting();
    PutBucketLifecycle: Write PUT "/{}?lifecycle", addressed(), action: "PutLifecycleConfiguration"
        => change_setting().await;
    DeleteBucketLifecycle: Write DELETE "/{}?lifecycle", addressed(), action: "PutLifecycleConfiguration"
        => change_setting().await;
    GetBucketOwnershipControls: Read GET "/{}?ownershipControls", addressed() => get_setting();
    PutBucketOwnershipControls: Write PUT "/{}?ownershipControls", addressed()
        => change_setting().await;
    DeleteBucketOwnershipControls: Write DELETE "/{}?ownershipControls", addressed(), action: "PutBucketOwnershipControls"
        => change_setting().await;
    GetBucketPolicy: Read GET "/{}?policy", addressed() => get_setting();
    PutBucketPolicy: Write PUT "/{}?policy", addressed() => change_setting().await;
    DeleteBucketPolicy: Write DELETE "/{}?policy", addressed() => change_setting().await;
    GetBucketPublicAccessBlock: Read GET "/{}?publicAccessBlock", addressed() => get_setting();
    PutBucketPublicAccessBlock: Write PUT "/{}?publicAccessBlock", addressed()
        => change_setting().await;
    DeleteBucketPublicAccessBlock: Write DELETE "/{}?publicAccessBlock", addressed(), action: "PutBucketPublicAccessBlock"
        => change_setting().await;
    GetBucketTagging: Read GET "/{}?tagging", addressed() => get_setting();
    PutBucketTagging: Write PUT "/{}?tagging", addressed() => change_setting().await;
    DeleteBucketTagging: Write DELETE "/{}?tagging", addressed(), action: "PutBucketTagging"
        => change_setting().await;
    GetBucketVersioning: Read GET "/{}?versioning", addressed() => get_setting();
    PutBucketVersioning: Write PUT "/{}?versioning", addressed() => change_setting().await;
}
