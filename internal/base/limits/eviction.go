package limits

// EvictionUntimedSlackMs is how much longer retention may keep a remote segment because nobody has
// checked whether all its batches have a timestamp. The check reads every batch header, and is needed
// only for segments from before the last start.
const EvictionUntimedSlackMs = 60_000
