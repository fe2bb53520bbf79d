package limits

import "time"

// The web console.
const (
	// ConsoleSampleInterval is the time between two points of a plot.
	ConsoleSampleInterval = 5 * time.Second
	// ConsoleFirstInterval is shorter, so that a console that was just opened shows rates soon.
	ConsoleFirstInterval = time.Second
	// ConsoleHistory is how far plots go back. Sampling also stops this long after the last request.
	ConsoleHistory = 15 * time.Minute
	// ConsoleSeries is the number of topics, and of groups, that one point of the history keeps.
	ConsoleSeries = 500
	// ConsoleLagSeries is the number of pairs of group and topic whose lag one point keeps.
	ConsoleLagSeries = 2000
	// ConsoleAnswerTimeout bounds one broker's part of a page. It is below PeerTimeout, which would
	// close the connection that transaction markers use.
	ConsoleAnswerTimeout = 3 * time.Second
	// ConsoleWorkTimeout ends the work for an answer early enough to send what there is.
	ConsoleWorkTimeout = 2 * time.Second
	// ConsoleAnswers is the number of answers that a broker works on at once, including those that hang on a disk.
	ConsoleAnswers = 32
	// ConsoleRequests is the number of pages that are built at once. Others wait.
	ConsoleRequests = 4
	// ConsoleRequestTimeout bounds the wait for a turn, and the sending of a page.
	ConsoleRequestTimeout = 10 * time.Second
	// ConsoleResourcesAge is how long the first page reuses its count of resources that are not Ready.
	ConsoleResourcesAge = 30 * time.Second
	// ConsoleRows is the length of a page of a table, and ConsoleOverviewRows that on the first page.
	ConsoleRows         = 50
	ConsoleOverviewRows = 8
	// ConsoleDenials is the number of different denials that a broker remembers.
	ConsoleDenials = 100
	// ConsoleTransactions is the number of transactional ids that the console shows of one broker.
	ConsoleTransactions = 5000
	// ConsoleFormBytes is the largest form, as the browser encodes it.
	ConsoleFormBytes = 256 << 10
	// ConsoleNameBytes is where a client's text is cut in a table or a denial.
	ConsoleNameBytes = 512
)

// Logins of Kafka users to the console. One password is verified at a time.
const (
	// HTTPPasswordWait is how long a password waits for its turn.
	HTTPPasswordWait = 5 * time.Second
	// HTTPPasswordPauses is the pause after a wrong password, as a multiple of the time that it took
	// to verify. Wrong passwords thus get a quarter of one processor.
	HTTPPasswordPauses = 3
	// HTTPPasswordLanes is the number of queues that take turns. A hash of the client's address chooses one.
	HTTPPasswordLanes = 64
	// HTTPVerifiedPasswords is the number of right passwords that need no second key derivation.
	HTTPVerifiedPasswords = 1024
)

// Browsing messages in the console. A page has at most ConsoleRows messages.
const (
	// ConsoleReads is the number of pages of messages that a broker reads at once.
	ConsoleReads = 2
	// ConsoleSearches is the number of searches that a broker works on at once. Others take turns with it.
	ConsoleSearches = 1
	// ConsoleScanWait is how long a page of messages waits for its turn, and ConsoleScanTime how long it then
	// reads. A step of a search takes ConsoleSearchTime.
	ConsoleScanWait   = 700 * time.Millisecond
	ConsoleScanTime   = time.Second
	ConsoleSearchTime = 300 * time.Millisecond
	// ConsoleSchemaWait is how long a page waits for the schema registry. Downloads go on afterwards.
	ConsoleSchemaWait = 800 * time.Millisecond
	// ConsoleSearchSlice is how long a search works before it rests ConsoleSearchRests times as long. It
	// looks at the clock after each read of the log and after ConsoleSearchRecords records.
	ConsoleSearchSlice   = 250 * time.Microsecond
	ConsoleSearchRests   = 3
	ConsoleSearchRecords = 32
	// ConsoleScanWindow is the most offsets of one step from newer to older messages, which cannot be interrupted.
	ConsoleScanWindow = 2048
	// ConsoleMergedPartitions is the most partitions of one page. Its links have an offset for each.
	ConsoleMergedPartitions = 1000
	// ConsoleReadBytes is the size of one read of the log.
	ConsoleReadBytes = 256 << 10
	// ConsoleDecodeBytes is the largest key or value that is decoded, or that a filter parses.
	ConsoleDecodeBytes = 1 << 20
	// ConsoleLineBytes is how much of a key or value the row of a message has.
	ConsoleLineBytes = 200
	// ConsoleBatchBytes is the largest batch, and the largest decompressed record, that is opened.
	ConsoleBatchBytes = 16 << 20
	// ConsoleScanBytes bounds what is read for one page, and what one batch decompresses to.
	ConsoleScanBytes = 64 << 20
	// ConsoleValueBytes is the length at which a message's value is cut.
	ConsoleValueBytes = 16 << 10
	// ConsoleKeyBytes is the length at which a key, or a header's name or value, is cut.
	ConsoleKeyBytes = 512
	// ConsoleHeaders is the number of headers that are shown of one message.
	ConsoleHeaders = 20
	// ConsoleJSONBytes bounds an indented value. Deep nesting makes indentation quadratic.
	ConsoleJSONBytes = 4 * ConsoleValueBytes
)
