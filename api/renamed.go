package api

// Former names, kept only until all callers use the new ones. Do not use them in new code.
type (
	NewAccess    = CreateKeyRequest
	AccessMade   = CreatedKey
	Access       = Key
	Brake        = StopRequest
	Braked       = StopResult
	Named        = IDRequest
	NewToken     = CreateTokenRequest
	TokenMade    = CreatedToken
	HostMode     = SetModeRequest
	HostLabel    = LabelRequest
	Labelling    = LabelChange
	HostRevoke   = RevokeHostRequest
	HostRevoked  = RevokeHostResult
	Changed      = ChangedHosts
	StartRollout = StartRolloutRequest
	DoRollout    = ControlRolloutRequest
	Checked      = PolicyCheck
	Now          = Overview
	Need         = Alert
	Fleet        = FleetSummary
	Share        = HostCount
	Lack         = MissingHosts
	Running      = HostGroup
	Vitals       = Diagnostics
	Backup       = BackupRequest
	SignIn       = SignInLink
	Quarantined  = QuarantinedHost
	Withdrawals  = WithdrawalList
	Debt         = RebootDebt
	Check        = DoctorCheck
	Error        = ErrorResponse
)
