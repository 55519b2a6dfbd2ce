// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

/// Holds an app's ether and the hash of the app's state. One transaction changes the hash and pays.
/// This contract has NOT been audited.
contract Vault {
    struct Payment {
        address to;
        uint256 amount;
    }

    /// Can replace the signer, and so take the daily limit. Make a timelock the owner.
    address public immutable owner;
    /// Wei for each day in UTC. Bounds the loss if the signer's key leaks.
    uint256 public immutable dailyLimit;
    /// The app's account.
    address public signer;
    /// The SHA-256 of the current snapshot, or zero before the first commit.
    bytes32 public head;
    mapping(uint256 day => uint256) public spent;

    event Committed(bytes32 head, Payment[] payments);
    event SignerSet(address signer);
    event Restored(bytes32 head);

    modifier onlyOwner() {
        require(msg.sender == owner, "not the owner");
        _;
    }

    constructor(address owner_, address signer_, uint256 dailyLimit_) {
        (owner, signer, dailyLimit) = (owner_, signer_, dailyLimit_);
    }

    receive() external payable {}

    function commit(bytes32 expected, bytes32 next, Payment[] calldata payments) external {
        require(msg.sender == signer, "not the signer");
        require(head == expected, "another pod has committed");
        head = next;
        emit Committed(next, payments);
        uint256 today = block.timestamp / 1 days;
        for (uint256 i; i < payments.length; i++) {
            spent[today] += payments[i].amount;
            require(spent[today] <= dailyLimit, "over the daily limit");
            (bool paid,) = payments[i].to.call{value: payments[i].amount, gas: 50_000}("");
            require(paid, "the payment failed");
        }
    }

    function setSigner(address next) public onlyOwner {
        signer = next;
        emit SignerSet(next);
    }

    /// A deliberate rollback. The app forgets every later payment, and running pods would make
    /// those payments again. So this also removes the signer.
    function restore(bytes32 earlier) external onlyOwner {
        head = earlier;
        emit Restored(earlier);
        setSigner(address(0));
    }
}
