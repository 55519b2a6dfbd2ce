// SPDX-License-Identifier: MIT
pragma solidity ^0.8.27;

import {SafeCast} from "@openzeppelin/contracts/utils/math/SafeCast.sol";

/// @title Apps and their releases, with an upgrade timelock per app.
/// @notice No administrator, no proxy, no quota. Only an app's owner acts for it, and no release after the first
/// becomes current before the app's delay has passed in public.
/// @dev The events, the Release struct and the views are those that operators read from AppController v1.5. A release
/// lives in its AppUpgraded event; storage holds only the number of that block.
contract TimelockAppRegistry {
    enum AppStatus { NONE, STARTED, STOPPED }

    struct EnvVar { string key; string value; }
    struct ContainerPolicy {
        string[] args;
        string[] cmdOverride;
        EnvVar[] env;
        EnvVar[] envOverride;
        string restartPolicy;
    }
    struct Artifact { bytes32 digest; string registry; }
    struct RmsRelease { Artifact[] artifacts; uint32 upgradeByTime; }
    struct Release {
        RmsRelease rmsRelease;
        bytes publicEnv;
        bytes encryptedEnv;
        ContainerPolicy containerPolicy;
    }
    struct App {
        address owner;
        uint32 currentBlock;
        /// Zero while no release is pending, like `readyAt`.
        uint32 pendingBlock;
        AppStatus status;
        uint32 delay;
        uint64 readyAt;
        uint64 releases;
        address pendingOwner;
    }

    uint32 public constant MAX_DELAY = 30 days;
    /// A pending release expires, so that an owner cannot keep one ready until nobody watches any more.
    uint32 public constant CONFIRMATION_PERIOD = 14 days;

    mapping(address => App) private _apps;

    event AppCreated(address indexed creator, address indexed app, uint32 operatorSetId);
    event AppUpgraded(address indexed app, uint256 rmsReleaseId, Release release);
    event UpgradeConfirmed(address indexed app, uint32 pendingReleaseBlockNumber);
    event AppStarted(address indexed app);
    event AppStopped(address indexed app);
    event DelaySet(address indexed app, uint32 delay);
    event AppTransferStarted(address indexed app, address indexed next);
    event AppTransferred(address indexed app, address indexed owner);

    error AppAlreadyExists();
    error InvalidAppStatus();
    error InvalidPermissions();
    error MoreThanOneArtifact();
    error NoPendingUpgrade();
    error OneReleasePerBlock();
    error InvalidDelay();
    error UpgradeNotReady();
    error UpgradeExpired();

    modifier onlyOwner(address app) {
        if (_apps[app].owner != msg.sender) revert InvalidPermissions();
        _;
    }

    function createApp(bytes32 salt, Release calldata release) external returns (address) {
        return createAppWithDelay(salt, release, 0);
    }

    /// @notice The first release is current at once.
    /// @param delay Seconds between the publication of a later release and its earliest confirmation.
    function createAppWithDelay(bytes32 salt, Release calldata release, uint32 delay) public returns (address app) {
        app = calculateAppId(msg.sender, salt);
        App storage a = _apps[app];
        if (a.status != AppStatus.NONE) revert AppAlreadyExists();
        a.owner = msg.sender;
        a.status = AppStatus.STARTED;
        emit AppCreated(msg.sender, app, 0);
        a.currentBlock = _publish(app, release);
        if (delay > 0) _raiseDelay(app, delay);
        emit AppStarted(app);
    }

    /// @notice Without a delay the release is current at once. Otherwise it replaces any pending one, and waits.
    function upgradeApp(address app, Release calldata release) external onlyOwner(app) returns (uint256 id) {
        App storage a = _apps[app];
        id = a.releases;
        a.pendingBlock = _publish(app, release);
        if (a.delay > 0) _restartDelay(a);
        else _confirm(app);
    }

    function confirmUpgrade(address app) external onlyOwner(app) {
        App storage a = _apps[app];
        if (a.pendingBlock == 0) revert NoPendingUpgrade();
        // A block's proposer can shift its time by seconds; a useful delay has hours.
        // slither-disable-start timestamp
        if (block.timestamp < a.readyAt) revert UpgradeNotReady();
        if (block.timestamp > a.readyAt + CONFIRMATION_PERIOD) revert UpgradeExpired();
        // slither-disable-end timestamp
        _confirm(app);
    }

    /// @notice Only upwards, or the delay would not restrain the owner. A pending release waits anew.
    function raiseDelay(address app, uint32 delay) external onlyOwner(app) {
        _raiseDelay(app, delay);
    }

    function startApp(address app) external onlyOwner(app) {
        if (_apps[app].status != AppStatus.STOPPED) revert InvalidAppStatus();
        _apps[app].status = AppStatus.STARTED;
        emit AppStarted(app);
    }

    /// @notice Not delayed, and reversible: it is the emergency measure while a fix waits.
    function stopApp(address app) external onlyOwner(app) {
        if (_apps[app].status != AppStatus.STARTED) revert InvalidAppStatus();
        _apps[app].status = AppStatus.STOPPED;
        emit AppStopped(app);
    }

    /// @notice Takes effect when `next` calls acceptApp. The zero address withdraws the offer.
    function transferApp(address app, address next) external onlyOwner(app) {
        _apps[app].pendingOwner = next;
        emit AppTransferStarted(app, next);
    }

    /// @notice The app keeps its id, and so its keys, its delay and its pending release.
    function acceptApp(address app) public {
        App storage a = _apps[app];
        if (a.pendingOwner != msg.sender) revert InvalidPermissions();
        a.owner = msg.sender;
        delete a.pendingOwner;
        emit AppTransferred(app, msg.sender);
    }

    function calculateAppId(address deployer, bytes32 salt) public view returns (address) {
        return address(uint160(uint256(keccak256(abi.encodePacked(address(this), deployer, salt)))));
    }

    /// @return The current owner.
    function getAppCreator(address app) external view returns (address) { return _apps[app].owner; }
    function getAppPendingOwner(address app) external view returns (address) { return _apps[app].pendingOwner; }
    function getAppStatus(address app) external view returns (AppStatus) { return _apps[app].status; }
    function getAppLatestReleaseBlockNumber(address app) external view returns (uint32) { return _apps[app].currentBlock; }
    function getAppPendingReleaseBlockNumber(address app) external view returns (uint32) { return _apps[app].pendingBlock; }

    /// @return delay Seconds.
    /// @return readyAt When the pending release can be confirmed; zero without one.
    function getAppDelay(address app) external view returns (uint32 delay, uint64 readyAt) {
        return (_apps[app].delay, _apps[app].readyAt);
    }

    // Tools written for AppController ask EigenLayer's PermissionController. Here the owner is the only admin.

    function permissionController() external view returns (address) { return address(this); }
    function getAppointees(address, address, bytes4) external pure returns (address[] memory) {
        return new address[](0);
    }

    function getAdmins(address app) external view returns (address[] memory admins) {
        admins = new address[](_apps[app].status != AppStatus.NONE ? 1 : 0);
        if (admins.length > 0) admins[0] = _apps[app].owner;
    }

    function isPendingAdmin(address app, address account) external view returns (bool) {
        return account != address(0) && _apps[app].pendingOwner == account;
    }

    /// @dev Those tools send it right after createApp, so it must succeed for the owner.
    function acceptAdmin(address app) external {
        if (_apps[app].owner != msg.sender) acceptApp(app);
    }

    /// Readers find a release by its block, so an app has at most one there.
    function _publish(address app, Release calldata release) private returns (uint32 number) {
        if (release.rmsRelease.artifacts.length != 1) revert MoreThanOneArtifact();
        App storage a = _apps[app];
        number = SafeCast.toUint32(block.number);
        if (number <= a.currentBlock || number <= a.pendingBlock) revert OneReleasePerBlock();
        emit AppUpgraded(app, a.releases++, release);
    }

    function _confirm(address app) private {
        App storage a = _apps[app];
        a.currentBlock = a.pendingBlock;
        delete a.pendingBlock;
        delete a.readyAt;
        emit UpgradeConfirmed(app, a.currentBlock);
    }

    function _raiseDelay(address app, uint32 delay) private {
        App storage a = _apps[app];
        if (delay <= a.delay || delay > MAX_DELAY) revert InvalidDelay();
        a.delay = delay;
        if (a.pendingBlock != 0) _restartDelay(a);
        emit DelaySet(app, delay);
    }

    function _restartDelay(App storage a) private {
        a.readyAt = SafeCast.toUint64(block.timestamp + a.delay);
    }
}
