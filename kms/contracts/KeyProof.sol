// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

/// Checks on chain that an app of an operator set made a statement about a key or an address.
///
/// The statement is the identity-based signature of sdk/crypto/key-proof.ts. The contract keeps
/// nothing and has no owner: one deployment serves every operator set. It needs the precompiles of
/// EIP-2537.
contract KeyProof {
    bytes private constant DOMAIN = "eigenx-tee/key-proof/v1";
    bytes private constant HASH_DOMAIN = "BLS_SIG_BLS12381G1_XMD:SHA-256_SSWU_RO_NUL_";
    bytes private constant GENERATION_DOMAIN = "EIGENX-TEE-GENERATION-V1_BLS12381G1_XMD:SHA-256_SSWU_RO_";
    /// The order of the base field, in 64 bytes.
    bytes private constant P =
        hex"000000000000000000000000000000001a0111ea397fe69a4b1ba7b6434bacd764774b84f38512bf6730d2a0f6b0f6241eabfffeb153ffffb9feffffffffaaab";
    /// The generator of G2, negated.
    bytes private constant MINUS_G2 = hex"00000000000000000000000000000000024aa2b2f08f0a91260805272dc51051c6e47ad4fa403b02b4510b647ae3d1770bac0326a805bbefd48056c8c121bdb80000000000000000000000000000000013e02b6052719f607dacd3a088274f65596bd0d09920b61ab5da61bbdc7f5049334cf11213945d57e5ac7d055d042b7e000000000000000000000000000000000d1b3cc2c7027888be51d9ef691d77bcb679afda66c73f17f9ee3837a55024f78c71363275a75d75d86bab79f74782aa0000000000000000000000000000000013fa4d4a0ad8b1ce186ed5061789213d993923066dddaf1040bc3ff59f825c78df74f2d75467e25e0f55f8a00fa030ed";

    address private constant MODEXP = address(0x05);
    address private constant G1_ADD = address(0x0b);
    address private constant G1_MSM = address(0x0c);
    address private constant PAIRING = address(0x0f);
    address private constant MAP_FP_TO_G1 = address(0x10);

    /// Whether the app made the statement with its key of generation 0. Malformed points revert, and
    /// so does the point at infinity, under which every statement would hold.
    /// @param masterPublicKey The operators' key, 256 bytes as in EIP-2537.
    /// @param appId As the app's release spells it.
    /// @param kind "evm" for an address, else the algorithm of the key.
    /// @param key The address or the public key.
    /// @param signature Two points of G1, 256 bytes as in EIP-2537.
    function isKeyOf(
        bytes memory masterPublicKey,
        string memory appId,
        string memory kind,
        bytes memory key,
        bytes calldata signature
    ) external view returns (bool) {
        return holds(masterPublicKey, identityOf(appId, 0), kind, key, signature);
    }

    /// As isKeyOf, for any key generation. The verifier chooses it, never the prover: a leaked key
    /// makes valid statements for its generation for ever.
    function isKeyOfGeneration(
        bytes memory masterPublicKey,
        string memory appId,
        uint32 generation,
        string memory kind,
        bytes memory key,
        bytes memory signature
    ) external view returns (bool) {
        return holds(masterPublicKey, identityOf(appId, generation), kind, key, signature);
    }

    function holds(
        bytes memory masterPublicKey,
        bytes memory identity,
        string memory kind,
        bytes memory key,
        bytes memory signature
    ) private view returns (bool) {
        require(masterPublicKey.length == 256 && signature.length == 256, "256 bytes each");
        (bytes32[4] memory u, bytes32[4] memory v) = abi.decode(signature, (bytes32[4], bytes32[4]));
        bytes memory commitment = abi.encode(u);
        require(isFinite(masterPublicKey) && isFinite(commitment) && isFinite(abi.encode(v)), "point at infinity");
        bytes memory sum = weigh(commitment, identity, challengeOf(bytes(kind), key, commitment));
        return pairs(abi.encode(v), sum, masterPublicKey);
    }

    function isFinite(bytes memory point) private pure returns (bool) {
        return keccak256(point) != keccak256(new bytes(point.length));
    }

    function identityOf(string memory appId, uint32 generation) private view returns (bytes memory) {
        if (generation == 0) return hashToG1(bytes(appId), HASH_DOMAIN);
        return hashToG1(abi.encodePacked(generation, appId), GENERATION_DOMAIN);
    }

    /// commitment + challenge * point
    function weigh(bytes memory commitment, bytes memory point, bytes32 challenge)
        private
        view
        returns (bytes memory)
    {
        return call(G1_MSM, abi.encodePacked(commitment, uint256(1), point, challenge));
    }

    /// e(response, G2) = e(sum, masterPublicKey)
    function pairs(bytes memory response, bytes memory sum, bytes memory masterPublicKey)
        private
        view
        returns (bool)
    {
        bytes memory inputs = abi.encodePacked(response, MINUS_G2, sum, masterPublicKey);
        return abi.decode(call(PAIRING, inputs), (uint256)) == 1;
    }

    function challengeOf(bytes memory kind, bytes memory key, bytes memory commitment)
        private
        pure
        returns (bytes32)
    {
        return sha256(abi.encodePacked(frame(DOMAIN), frame(kind), frame(key), frame(commitment)));
    }

    function frame(bytes memory field) private pure returns (bytes memory) {
        return abi.encodePacked(uint32(field.length), field);
    }

    /// RFC 9380, suite BLS12381G1_XMD:SHA-256_SSWU_RO_.
    function hashToG1(bytes memory message, bytes memory domain) private view returns (bytes memory) {
        bytes memory tag = abi.encodePacked(domain, uint8(domain.length));
        bytes32 b0 = sha256(abi.encodePacked(new bytes(64), message, uint16(128), uint8(0), tag));
        bytes32 b1 = sha256(abi.encodePacked(b0, uint8(1), tag));
        bytes32 b2 = sha256(abi.encodePacked(b0 ^ b1, uint8(2), tag));
        bytes32 b3 = sha256(abi.encodePacked(b0 ^ b2, uint8(3), tag));
        bytes32 b4 = sha256(abi.encodePacked(b0 ^ b3, uint8(4), tag));
        return call(G1_ADD, abi.encodePacked(mapToG1(b1, b2), mapToG1(b3, b4)));
    }

    /// The number is reduced by raising it to the power of one.
    function mapToG1(bytes32 high, bytes32 low) private view returns (bytes memory) {
        bytes memory lengths = abi.encode(64, 1, 64);
        return call(MAP_FP_TO_G1, call(MODEXP, abi.encodePacked(lengths, high, low, uint8(1), P)));
    }

    function call(address precompile, bytes memory input) private view returns (bytes memory) {
        (bool success, bytes memory output) = precompile.staticcall(input);
        require(success && output.length > 0, "not a point");
        return output;
    }
}
