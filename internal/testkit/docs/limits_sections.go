package docs

// limitSections lists the limits that a user can run into, in the order of the page. Each is
// described by the first paragraph of its comment. The page leaves out all other constants.
var limitSections = []struct{ title, names string }{
	{"Requests and responses", `RequestEntries StringBytes DataNameBytes ProducePartitions
		ProduceTimeoutFloor FetchPartitions NetworkFetchBytes
		MarkersPerRequest AnswerBytes AnswerUnreadMs`},
	{"Connections", `NetInFlightPerConnection OutboundBytes NetOutboundStallMs NetHalfClosedMs
		QuotaThrottleMaxMs ClientTextBytes ClientPrincipalBytes ClientTopics EndedClientsKept`},
	{"TLS and logins", `NetHandshakes NetHandshakeTimeout TLSFileBytes TLSKeyIterations LoginTimeout
		PasswordMessageBytes BearerMessageBytes PendingPasswords PendingTokens JWKSBytes JWKSTimeout JWKSWait
		CertificatesPerStore`},
	{"Records and compression", `DecompressedBatchBytes DecompressLargeBytes SnappyBlockRatio DecompressMemoryRatio
		RecordErrors`},
	{"Topics and partitions", `MaxPartitionsPerBroker PartitionsPerRequest AutoCreateTopicsPerRequest AutoCreateWaitMs
		AdminMaxWaitMs AdminConfigWaitMs AdminOrderWait TxnMarkerOrderWait CommitStalledMs`},
	{"Groups and transactions", `GroupPendingMembers GroupMemberProtocols GroupMemberIDPrefixBytes GroupNewMemberJoinMs
		TxnRecordBytes`},
	{"Regular expressions of clients", `GroupRegexBytes GroupRegexSize RegexDepth RegexUnicodeClasses RegexFoldedRunes
		RegexPrefixWork RegexMatchMs`},
	{"Users and ACLs", `ACLsPerRequest ACLFiltersPerRequest ACLsPerUser QuotaOverrides QuotaEntities QuotaNameBytes QuotaBuckets QuotaMutationBurstSeconds`},
	{"Resource files", `ResourceFiles ResourceDirDepth ResourceFileBytes ResourceFileDocuments YAMLDepth
		YAMLFileValues YAMLDocumentValues YAMLAliasBytes ResourceDebounce ResourceDeleteGrace
		ResourceRescanInterval ResourceLostRetention RetiredTopicIDs`},
	{"Trash", `TrashFreeShare TrashFreeBytes TrashEntryBytes TrashRequestWait`},
	{"Configuration and policies", `ConfigFileBytes ConfigValueBytes InitialResourceTimeout PolicyCost PolicyTimeoutMs`},
	{"Audit log", `AuditRefusalsPerSecond AuditFailedEntries AuditStringBytes AuditLineValues`},
	{"Cluster mode", `BrokerMinSession BrokerMinHeartbeat HandOverTimeout AdminStoreWait TopicVolumes VolumeNameBytes
		KeySecrets UsersPerKeySecret`},
	{"Schema registry", `RegistrySchemaBytes RegistryReferences RegistryRequestBytes RegistryContractBytes
		RegistrySubjectBytes RegistryRequestTime RegistryCheckTime RegistryCheckFindings RegistrySkippedIDs
		SchemaNameBytes AvroValues AvroNesting AvroSteps ProtobufNodes ProtobufNesting JSONSchemaNesting
		JSONSchemaValues JSONSchemaSubschemas JSONSchemaLinkWork JSONSchemaPathBytes JSONSchemaNumberDigits
		JSONSchemaCheckSteps JSONSchemaCheckDepth`},
	{"Schema validation", `RecordCheckDepth RecordCheckSteps RecordCheckStepsPerByte RecordEmptyValues
		RecordCheckJSONValues RecordCheckPatternBytes RecordCheckBatchSteps RecordCheckWait`},
	{"Console", `ConsoleHistory ConsoleBatchBytes ConsoleValueBytes ConsoleKeyBytes ConsoleHeaders
		ConsoleSchemaBytes ConsoleDifferenceLines ConsoleComparedLines ConsoleClients LagUncommittedPartitions`},
	{"Commands", `ClientConnectTimeout ClientSecretBytes ClientDecodeBytes ClientMergeBytes SearchExpressionBytes
		SearchFilterCost RegistryTimeout RegistryCacheBytes ClientRegistryResponseBytes ClientSchemaFileBytes
		DecodedNesting BackupCutTime ImportFileBytes ClientMarkdownBytes ClientPlanAttempts
		SchemaSearchEntries`},
	{"Process", `HeapPercent OpenFiles OpenFilesShare FileMaps MetricsTopics DrainTimeout
		StopTimeout ForcedExitTimeout`},
}

// limitIntroductions holds, by section title, what applies to all limits of a section.
var limitIntroductions = map[string]string{
	"Records and compression":        "A produced batch that exceeds a decompression limit is rejected with INVALID_RECORD or MESSAGE_TOO_LARGE.",
	"Regular expressions of clients": "An expression that exceeds a limit is rejected with INVALID_REGULAR_EXPRESSION.",
	"Resource files":                 "A file that exceeds a size or YAML limit counts as unreadable, and the log names the limit.",
}
