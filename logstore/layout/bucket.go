package layout

// BucketName is the directory in which a volume records its place in a bucket. It is in the home
// directory, and on a shared volume beside the incarnations. Ours.
const BucketName = "kaas-bucket"
